# shellcheck shell=bash
# Starts Apache Kafka or a served cluster on loopback, and stops it when the script ends. Sourced by scripts that have set `here`
# to this directory. Sets `jars` and `work`, a temporary directory. The `serve_` functions set `bootstrap`.
jars=$("${here:?}/jars.sh")
work=$(mktemp -d)
servers=()
cluster_id=4L6g3nShT-eMCtK--X86sw
trap '[ ${#servers[@]} -eq 0 ] || { kill -TERM "${servers[@]}" 2>/dev/null; wait "${servers[@]}" 2>/dev/null; } || true; rm -rf "$work"' EXIT

# free_ports N: ports that nobody uses at the moment.
free_ports() {
    python3 -c 'import socket, sys
sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(int(sys.argv[1]))]
print(*(one.getsockname()[1] for one in sockets))' "$1"
}

# serve_kafka PROPERTIES BROKERS [RACKS]: the first three brokers are also controllers. RACKS has a rack for each broker, as in a,b,a.
serve_kafka() {
    local brokers=$2 racks node
    IFS=, read -r -a racks <<<"${3:-}"
    read -r -a ports <<<"$(free_ports $((brokers + 3)))"
    local voters="1@127.0.0.1:${ports[brokers]},2@127.0.0.1:${ports[brokers + 1]},3@127.0.0.1:${ports[brokers + 2]}"
    for node in $(seq "$brokers"); do
        local file=$work/$node.properties roles=broker listeners=PLAINTEXT://127.0.0.1:${ports[node - 1]}
        if [ "$node" -le 3 ]; then
            roles+=,controller
            listeners+=,CONTROLLER://127.0.0.1:${ports[brokers + node - 1]}
        fi
        cat "$1" - >"$file" <<END
process.roles=$roles
node.id=$node
controller.quorum.voters=$voters
listeners=$listeners
controller.listener.names=CONTROLLER
log.dirs=$work/$node
${3:+broker.rack=${racks[node - 1]}}
END
    done
    start_kafka "${ports[@]:0:brokers}"
}

# start_kafka PORT...: starts a node for each broker port, from $work/1.properties, $work/2.properties and so on.
start_kafka() {
    local brokers=$# ports=("$@") node
    for node in $(seq "$brokers"); do
        java -cp "$jars/*" kafka.tools.StorageTool format --cluster-id "$cluster_id" --config "$work/$node.properties" >/dev/null 2>&1
    done
    for node in $(seq "$brokers"); do
        java -Xmx512m -cp "$jars/*" kafka.Kafka "$work/$node.properties" >"$work/$node.out" 2>&1 &
        servers+=($!)
    done
    bootstrap=127.0.0.1:${ports[0]}
    for node in $(seq "$brokers"); do
        for _ in $(seq 600); do
            if (exec 3<>"/dev/tcp/127.0.0.1/${ports[node - 1]}") 2>/dev/null; then continue 2; fi
            sleep 0.1
        done
        echo "node $node of Kafka does not start:" >&2
        tail -20 "$work/$node.out" >&2
        exit 1
    done
}

# serve_tribunal TRIBUNAL PROPERTIES BROKERS [RACKS]
serve_tribunal() {
    start_tribunal "$1" --brokers "$3" ${4:+--racks "$4"} --port 0 --properties "$2"
}

# start_tribunal TRIBUNAL OPTION...
start_tribunal() {
    : >"$work/out"
    "$1" serve "${@:2}" --log-level error >"$work/out" 2>"$work/err" &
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
