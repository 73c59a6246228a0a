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
jars=$("$here/jars.sh")
work=$(mktemp -d)
servers=()
trap '[ ${#servers[@]} -eq 0 ] || { kill -TERM "${servers[@]}" 2>/dev/null; wait "${servers[@]}" 2>/dev/null; } || true; rm -rf "$work"' EXIT

javac -nowarn -d "$work/classes" -cp "$jars/*" "$here"/*.java 2>&1 | grep -v '^Note:' || true

# free_ports N: ports that nobody uses at the moment.
free_ports() {
    python3 -c 'import socket, sys
sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(int(sys.argv[1]))]
print(*(one.getsockname()[1] for one in sockets))' "$1"
}

serve_kafka() {
    read -r -a ports <<<"$(free_ports 6)"
    local voters="1@127.0.0.1:${ports[3]},2@127.0.0.1:${ports[4]},3@127.0.0.1:${ports[5]}"
    for node in 1 2 3; do
        local file=$work/$node.properties
        cat "$here/cluster.properties" - >"$file" <<END
process.roles=broker,controller
node.id=$node
controller.quorum.voters=$voters
listeners=PLAINTEXT://127.0.0.1:${ports[node - 1]},CONTROLLER://127.0.0.1:${ports[node + 2]}
controller.listener.names=CONTROLLER
log.dirs=$work/$node
END
        java -cp "$jars/*" kafka.tools.StorageTool format --cluster-id 4L6g3nShT-eMCtK--X86sw --config "$file" >/dev/null 2>&1
    done
    for node in 1 2 3; do
        java -Xmx512m -cp "$jars/*" kafka.Kafka "$work/$node.properties" >"$work/$node.out" 2>&1 &
        servers+=($!)
    done
    bootstrap=127.0.0.1:${ports[0]}
    for node in 1 2 3; do
        for _ in $(seq 600); do
            if (exec 3<>"/dev/tcp/127.0.0.1/${ports[node - 1]}") 2>/dev/null; then continue 2; fi
            sleep 0.1
        done
        echo "node $node of Kafka does not start:" >&2
        tail -20 "$work/$node.out" >&2
        exit 1
    done
}

serve_tribunal() {
    # Some records have a timestamp of 1970: retention must not come to them while the questions are asked.
    cat "$here/cluster.properties" - >"$work/cluster.properties" <<END
log.initial.task.delay.ms=3600000
END
    "$1" serve --brokers 3 --port 0 --log-level error --properties "$work/cluster.properties" >"$work/out" 2>"$work/err" &
    servers+=($!)
    for _ in $(seq 300); do
        bootstrap=$(sed -n 's/^ready: bootstrap.servers=\([^,]*\).*/\1/p' "$work/out")
        [ -z "$bootstrap" ] || return 0
        sleep 0.1
    done
    echo "no ready line:" >&2
    cat "$work/out" "$work/err" >&2
    exit 1
}

# `apis` comes first: it creates the topics that coordinators need, each led by broker 1.
dialogues=("$here"/dialogues/{apis,topics,configs,data,groups,offsets,consumers,transactions,admin,twice,past}.txt)
if [ $# -gt 1 ]; then
    dialogues=("${dialogues[0]}")
    for name in "${@:2}"; do [ "$name" = apis ] || dialogues+=("$here/dialogues/$name.txt"); done
fi
if [ "${1:-}" = --record ]; then
    serve_kafka
    how=record
else
    serve_tribunal "${1:-target/release/tribunal}"
    how=check
fi
java -cp "$work/classes:$jars/*" Ask "$how" "$bootstrap" "$here/meant.txt" "${dialogues[@]}"
