#!/usr/bin/env bash
# run.sh TRIBUNAL ROUNDS [--kafka] [TEST...] runs `tribunal connect` against a real PostgreSQL, and a served cluster or Apache Kafka.
# The worker and the database are each killed ROUNDS times. Installs what it needs. Everything is on loopback.
set -euo pipefail
tribunal=$(realpath "${1:?expected the tribunal binary}")
rounds=${2:?expected a number of rounds}
shift 2
cd "$(dirname "$0")/../../.."
here=$PWD/engine/tests/kafka
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"
# shellcheck source=engine/connect/tests/install.sh
. engine/connect/tests/install.sh

printf '%s\n' group.initial.rebalance.delay.ms=0 offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1 auto.create.topics.enable=false >"$work/cluster.properties"
if [ "${1:-}" = --kafka ]; then
    shift
    serve_kafka "$work/cluster.properties" 3
else
    serve_tribunal "$tribunal" "$work/cluster.properties" 3
fi
[ $# -gt 0 ] || set -- worker capture tables.Columns tables.Tables migrations.Topics migrations.Tables migrations.Kills
export TRIBUNAL=$tribunal BOOTSTRAP=$bootstrap ROUNDS=$rounds PYTHONPATH=engine/connect/tests
# The tests mostly wait, so the groups run side by side.
printf '%s\n' "$@" | xargs -P 7 -n 1 timeout 900 "$python" -B -m unittest
