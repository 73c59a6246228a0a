#!/usr/bin/env bash
# Runs two instances of the example `revenue`, and kills one every 10 seconds. The example `shop` feeds them, and fails unless every
# order is counted exactly once.
#
#     engine/streams/tests/kills.sh EXAMPLES SECONDS TRIBUNAL    against `tribunal serve` (TRIBUNAL is the binary)
#     engine/streams/tests/kills.sh EXAMPLES SECONDS --kafka     against Apache Kafka
#
# EXAMPLES is the directory with the built examples. Everything runs on loopback.
set -euo pipefail
here=$(cd "$(dirname "$0")/../../tests/kafka" && pwd)
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"

examples=${1:?expected the directory of the examples} seconds=${2:?expected a number of seconds}
target=${3:?expected the tribunal binary or --kafka}
printf '%s\n' default.replication.factor=3 min.insync.replicas=2 group.min.session.timeout.ms=2000 \
    offsets.topic.num.partitions=6 transaction.state.log.num.partitions=6 >"$work/cluster.properties"
if [ "$target" = --kafka ]; then
    serve_kafka "$work/cluster.properties" 3
else
    serve_tribunal "$target" "$work/cluster.properties" 3
fi

# The instances are the last two of `servers`, so that they end with the script.
first=${#servers[@]}
start() {
    "$examples/revenue" "$bootstrap" session.timeout.ms=3000 heartbeat.interval.ms=500 &
    servers[first + $1]=$!
}

"$examples/shop" "$bootstrap" "$seconds" >"$work/shop" &
shop=$!
while kill -0 "$shop" 2>/dev/null && ! grep -q ready "$work/shop"; do sleep 0.1; done
start 0
start 1
for round in $(seq $((seconds / 10))); do
    sleep 10
    victim=${servers[first + round % 2]}
    # An instance that has ended by itself fails the test here.
    kill -KILL "$victim"
    wait "$victim" 2>/dev/null || true
    start $((round % 2))
done
wait "$shop"
echo "$((seconds / 10)) kills; $(tail -1 "$work/shop")"
