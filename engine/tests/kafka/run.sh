#!/usr/bin/env bash
# Does a served cluster answer as Apache Kafka does?
#
#     engine/tests/kafka/run.sh [TRIBUNAL]     asks it what `dialogues` ask, and tells every difference that is not in
#                                              meant.txt (TRIBUNAL: the binary, by default target/release/tribunal)
#     engine/tests/kafka/run.sh TRIBUNAL NAME...    the same with only these dialogues
#     engine/tests/kafka/run.sh --record       asks Apache Kafka, and writes its answers into `dialogues`
#
# Kafka's version is in pom.xml (see jars.sh). Everything runs on loopback.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../../.."
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"

javac --release 25 -nowarn -d "$work/classes" -cp "$jars/*" "$here"/*.java 2>&1 | grep -v '^Note:' || true

# `apis` comes first: it creates the topics that coordinators need, each led by broker 1.
dialogues=("$here"/dialogues/{apis,topics,configs,data,groups,offsets,consumers,transactions,admin,twice,past,migration}.txt)
if [ $# -gt 1 ]; then
    dialogues=("${dialogues[0]}")
    for name in "${@:2}"; do [ "$name" = apis ] || dialogues+=("$here/dialogues/$name.txt"); done
fi
if [ "${1:-}" = --record ]; then
    serve_kafka "$here/cluster.properties" 3
    how=record
else
    # Some records have a timestamp of 1970: retention must not come to them while the questions are asked.
    cat "$here/cluster.properties" - >"$work/cluster.properties" <<END
log.initial.task.delay.ms=3600000
END
    serve_tribunal "${1:-target/release/tribunal}" "$work/cluster.properties" 3
    how=check
fi
java -cp "$work/classes:$jars/*" Ask "$how" "$bootstrap" "$here/meant.txt" "${dialogues[@]}"
