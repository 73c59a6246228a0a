#!/usr/bin/env bash
# run.sh TRIBUNAL [--kafka] [TEST...] runs `tribunal mirror` between a served cluster, which each test starts for itself, and another
# served cluster or Apache Kafka. Installs what it needs. Everything is on loopback.
set -euo pipefail
tribunal=$(realpath "${1:?expected the tribunal binary}")
shift
cd "$(dirname "$0")/../../.."
here=$PWD/engine/tests/kafka
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"

client=target/ci/kafka-python-3.0.12
if [ ! -e "$client/installed" ]; then
    python3 -m venv --clear "$client"
    "$client/bin/pip" install --quiet --disable-pip-version-check kafka-python==3.0.12
    touch "$client/installed"
fi

printf '%s\n' group.initial.rebalance.delay.ms=0 offsets.topic.num.partitions=1 auto.create.topics.enable=false >"$work/cluster.properties"
if [ "${1:-}" = --kafka ]; then
    shift
    serve_kafka "$work/cluster.properties" 3
else
    serve_tribunal "$tribunal" "$work/cluster.properties" 3
fi
TRIBUNAL=$tribunal BOOTSTRAP=$bootstrap PROPERTIES=$work/cluster.properties timeout 600 "$client/bin/python" engine/mirror/tests/mirror.py "$@"
