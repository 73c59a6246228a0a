#!/usr/bin/env bash
# Stands in for a container runtime: an application has a network of its own, and signals to its command's group do not reach it.
set -euo pipefail
case $1 in
    # host COMMAND... runs a command at 192.0.2.1. Nothing leaves these namespaces, and every process in them ends with the command.
    host) exec unshare --user --map-root-user --net --pid --fork --kill-child --mount-proc "$0" connect "${@:2}" ;;
    connect)
        unshare --net sleep infinity &
        export NETWORK=/proc/$!/ns/net
        until [ "$(readlink "$NETWORK")" != "$(readlink /proc/self/ns/net)" ]; do sleep 0.05; done
        ip link add outer type veth peer name inner netns $!
        ip -batch - <<<$'link set lo up\naddress add 192.0.2.1/24 dev outer\nlink set outer up'
        nsenter --net="$NETWORK" ip -batch - <<<$'link set lo up\naddress add 192.0.2.2/24 dev inner\nlink set inner up'
        "${@:2}"
        ;;
    # run NAME COMMAND... runs a command at 192.0.2.2, and waits for it.
    run) exec setsid --fork --wait "$0" enter "${@:2}" ;;
    enter)
        echo $$ >"$2.pid"
        exec nsenter --net="$NETWORK" "${@:3}"
        ;;
    # signal NAME SIGNAL
    signal) kill -s "$3" "$(<"$2.pid")" ;;
    *) exit 2 ;;
esac
