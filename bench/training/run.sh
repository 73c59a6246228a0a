#!/usr/bin/env bash
# run.sh TRIBUNAL gives the command the work that the tuned build is optimized for. Code that it does not reach is compiled for size.
# No figure may be measured with these inputs, which rules out the lessons.
set -euo pipefail
tribunal=$(realpath "${1:?expected the tribunal binary}")
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# allowing CODE COMMAND...: the output is shown only if the command exits with another code than 0 or CODE.
allowing() {
    local code=0
    "${@:2}" >output 2>&1 || code=$?
    [ "$code" = 0 ] || [ "$code" = "$1" ] || { cat output; echo "${*:2} exited with $code"; exit 1; } >&2
}

# One thread, because several would lose counts.
for scenario in large small pipeline sites; do
    allowing 0 "$tribunal" run "$here/$scenario.toml" --jobs 1 --no-advice --out "$scenario"
done
allowing 1 "$tribunal" swarm --worlds 9100001..9100060 --jobs 1 --no-report

# The cluster ends when its input does, so also with this script. Only a graceful shutdown writes the counts.
coproc cluster { exec "$tribunal" serve --port 0 --data data --while-stdin --log-level error; }
# shellcheck disable=SC2154  # coproc sets it
pid=$cluster_PID input=${cluster[1]} line=
until [[ $line =~ ^ready:\ bootstrap.servers=([^[:space:]]+) ]]; do
    read -r -t 60 line <&"${cluster[0]}" || { echo "tribunal serve did not start" >&2; exit 1; }
done
# Exit code 3 says that the load generator was the limit.
allowing 3 "$tribunal" bench "$here/served.toml" --bootstrap "${BASH_REMATCH[1]}" --warm-up 0 --no-simulation --yes --out served
exec {input}>&-
wait "$pid"
