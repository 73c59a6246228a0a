#!/usr/bin/env bash
# bench/mirror/run.sh [ROUNDS]: what `tribunal mirror` copies to a served cluster, beside what Tribunal's producer writes to it.
#
# Both clusters have three brokers on loopback, and the topics three partitions with three replicas. The mirror works off a backlog.
# Prints the median of the rounds.
set -euo pipefail
cd "$(dirname "$0")/../.."
here=$PWD/engine/tests/kafka
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"

rounds=${1:-3} client=target/release/examples/mirror
cargo build --release --locked --quiet --bin tribunal --example mirror
echo auto.create.topics.enable=false >"$work/cluster.properties"

# round RECORDS BYTES [SETTING=VALUE...]: appends both rates to a file. Every round has new clusters.
round() {
    local east west own
    serve_tribunal target/release/tribunal "$work/cluster.properties" 3
    east=$bootstrap
    : >"$work/out"
    serve_tribunal target/release/tribunal "$work/cluster.properties" 3
    west=$bootstrap
    timeout 300 "$client" "$east" write orders "$@" >/dev/null
    own=$(timeout 300 "$client" "$west" write direct "$@")
    local settings=("${@:3}")
    printf '%s\n' clusters=east,west "east.bootstrap.servers=$east" "west.bootstrap.servers=$west" 'east->west.enabled=true' \
        replication.factor=3 "${settings[@]/#/producer.}" >"$work/mm2.properties"
    target/release/tribunal mirror "$work/mm2.properties" --log-level error &
    servers+=($!)
    echo "$own $(timeout 300 "$client" "$west" watch east.orders "$1")" >>"$work/rates"
    kill "${servers[2]}"
    wait "${servers[2]}"
    kill "${servers[@]:0:2}"
    wait "${servers[@]:0:2}"
    servers=()
    : >"$work/out"
}

# median COLUMN
median() {
    cut -d ' ' -f "$1" "$work/rates" | sort -n | sed -n "$(((rounds + 1) / 2))p"
}

# row RECORDS BYTES [SETTING=VALUE...]
row() {
    : >"$work/rates"
    for _ in $(seq "$rounds"); do round "$@"; done
    awk "BEGIN { printf \"| $2 B | ${3:-defaults} | %d | %d | %.2f |\n\", $(median 1), $(median 2), $(median 2) / $(median 1) }"
}

echo '| Value | Settings of both producers | Producer, records/s | Mirror, records/s | Ratio |'
echo '|---|---|--:|--:|--:|'
row 1000000 100
row 400000 1000
row 400000 1000 batch.size=262144
