#!/usr/bin/env bash
# run.sh TRIBUNAL [--kafka] [TEST...] runs `tribunal bench` against three nodes of `tribunal serve`, or of Apache Kafka, each a process
# of its own. The results stay in target/ci/load, or in $OUT. Installs what it needs. Everything is on loopback.
set -euo pipefail
tribunal=$(realpath "${1:?expected the tribunal binary}")
shift
cd "$(dirname "$0")/../../.."
# shellcheck source=engine/connect/tests/install.sh
. engine/connect/tests/install.sh

server=served all=(sample safety verdicts rates workloads beside)
if [ "${1:-}" = --kafka ]; then
    shift
    server=kafka all+=(secured copied mutations)
fi
[ $# -gt 0 ] || set -- "${all[@]}"
jars=$(engine/tests/kafka/jars.sh)
nodes=$(mktemp -d)
trap 'sim/load/tests/node.sh "$nodes" kill 1 2 3; cp "$nodes"/*.log "$OUT" 2>/dev/null || true; rm -rf "$nodes"' EXIT
export NODES=$nodes TRIBUNAL=$tribunal SERVER=$server JARS=$jars OUT=${OUT:-target/ci/load}/$server
export PYTHONPATH=sim/load/tests:engine/security/tests:engine/connect/tests
timeout --foreground 3000 "$python" -B -m unittest --verbose "$@"
