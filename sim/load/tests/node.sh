#!/usr/bin/env bash
# node.sh FOLDER ACTION NODE... controls nodes of the cluster that cluster.py has set up in FOLDER. The tests use it as a hook.
set -euo pipefail
cd "$1"
action=$2
shift 2

for node in "$@"; do
    case $action in
        start)
            [ ! -e "$node.pid" ] || continue
            mapfile -t command <"$node.command"
            : >"$node.log"
            "${command[@]}" >>"$node.log" 2>&1 &
            echo $! >"$node.pid"
            ;;
        kill)
            [ -e "$node.pid" ] || continue
            kill -KILL "$(<"$node.pid")" || true
            rm "$node.pid"
            ;;
        pause) kill -STOP "$(<"$node.pid")" ;;
        resume) kill -CONT "$(<"$node.pid")" ;;
        *) exit 2 ;;
    esac
done
[ "$action" = start ] || exit 0

for node in "$@"; do
    until grep -qE '^ready: |Kafka Server started' "$node.log"; do
        if ((SECONDS > 170)) || ! kill -0 "$(<"$node.pid")"; then
            tail -20 "$node.log"
            exit 1
        fi
        sleep 0.1
    done
done
