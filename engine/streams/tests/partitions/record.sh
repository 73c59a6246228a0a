#!/usr/bin/env bash
# record.sh BINARY: records in recorded.txt to which partitions Kafka Streams writes windowed keys. Needs Java and Maven.
set -euo pipefail
own=$(cd "$(dirname "$0")" && pwd)
here=$own/../../../tests/kafka
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"

printf '%s\n' log.retention.ms=-1 group.initial.rebalance.delay.ms=0 offsets.topic.replication.factor=1 >"$work/cluster.properties"
serve_tribunal "$1" "$work/cluster.properties" 1
java -cp "$jars/*" -Dorg.slf4j.simpleLogger.defaultLogLevel=error "$own/Partitions.java" "$bootstrap" "$work/state" >"$work/recorded.txt"
mv "$work/recorded.txt" "$own/recorded.txt"
