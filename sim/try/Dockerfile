# The `tribunal` command, for the image of an application's tests. In the root of the repository:
#
#   docker build --file sim/try/Dockerfile --tag tribunal .
FROM rust:1.100-trixie AS build
WORKDIR /source
COPY . .
RUN cargo install --locked --path sim/tribunal --root /usr/local

FROM debian:trixie-slim
COPY --from=build /usr/local/bin/tribunal /usr/local/bin/tribunal
ENTRYPOINT ["tribunal"]
