#!/usr/bin/env bash
# bench/streams/run.sh [RECORDS [ROUNDS]]: tribunal-streams beside Kafka Streams, on one served broker on loopback.
#
# Both run the same two topologies with one thread, state in memory, no record cache and at-least-once processing. The figure is the
# second half of the records, divided by the processor time of the whole process in that half, so that the JVM is warm. Prints the
# median of the rounds. Needs Linux, Java and Maven.
set -euo pipefail
cd "$(dirname "$0")/../.."
here=$PWD/engine/tests/kafka
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"

records=${1:-6000000} rounds=${2:-3}
cargo build --release --locked --quiet --bin tribunal --example streams
javac --release 25 -nowarn -d "$work/classes" -cp "$jars/*" bench/streams/Streams.java
printf '%s\n' log.retention.ms=-1 group.initial.rebalance.delay.ms=0 offsets.topic.replication.factor=1 >"$work/cluster.properties"
serve_tribunal target/release/tribunal "$work/cluster.properties" 1
target/release/examples/streams "$bootstrap" fill "$records" fill

# measure FILE COMMAND...: appends records per processor-second, and the peak memory in MiB.
measure() {
    local file=$1 ticks=() pid
    shift
    coproc application { exec timeout 600 "$@"; }
    # shellcheck disable=SC2154  # coproc sets it
    servers[1]=$application_PID
    for _ in warm over; do
        read -r <&"${application[0]}"
        pid=$(tr -d ' ' <"/proc/${servers[1]}/task/${servers[1]}/children")
        ticks+=("$(awk '{ print $14 + $15 }' "/proc/$pid/stat")")
    done
    echo "$((records * $(getconf CLK_TCK) / 2 / (ticks[1] - ticks[0]))) $(awk '/VmHWM/ { print int($2 / 1024) }' "/proc/$pid/status")" >>"$file"
    kill "${servers[1]}"
    wait "${servers[1]}" || true
    unset 'servers[1]'
}

# median FILE COLUMN
median() {
    cut -d ' ' -f "$2" "$1" | sort -n | sed -n "$(((rounds + 1) / 2))p"
}

echo '| Topology | Records per processor-second: Tribunal / Kafka Streams | Peak memory, MiB |'
echo '|---|--:|--:|'
for topology in stateless windowed; do
    for round in $(seq "$rounds"); do
        measure "$work/$topology-own" target/release/examples/streams "$bootstrap" "$topology" "$records" "own-$topology-$round"
        measure "$work/$topology-java" java -cp "$work/classes:$jars/*" -Dorg.slf4j.simpleLogger.defaultLogLevel=error \
            Streams "$bootstrap" "$topology" "$records" "java-$topology-$round" "$work/state"
    done
    own=$(median "$work/$topology-own" 1) java=$(median "$work/$topology-java" 1)
    ratio=$(awk -v own="$own" -v java="$java" 'BEGIN { printf "%.2f", own / java }')
    echo "| $topology | $own / $java = $ratio | $(median "$work/$topology-own" 2) / $(median "$work/$topology-java" 2) |"
done
