# The tuned build of the `tribunal` command, for the image of an application's tests. In the root of the repository:
#
#   docker build --file sim/try/Dockerfile --tag tribunal .
FROM rust:1.100-trixie AS build
RUN rustup component add llvm-tools
WORKDIR /source
COPY . .
RUN bench/tuned.sh && strip -o /usr/local/bin/tribunal target/tuned/tribunal

FROM debian:trixie-slim
COPY --from=build /usr/local/bin/tribunal /usr/local/bin/tribunal
ENTRYPOINT ["tribunal"]
