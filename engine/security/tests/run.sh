#!/usr/bin/env bash
# run.sh TRIBUNAL EXAMPLES [TEST...] connects our clients to an Apache Kafka with TLS, SASL and ACLs, and capture to a PostgreSQL with
# TLS, and librdkafka to a secured `tribunal serve`.
# EXAMPLES is the directory of the built examples. Installs what it needs. The test `database.Remote` needs root, because its
# server is in a network namespace of its own; everything else is on loopback.
set -euo pipefail
tribunal=$(realpath "${1:?expected the tribunal binary}")
examples=$(realpath "${2:?expected the directory of the examples}")
shift 2
cd "$(dirname "$0")/../../.."
here=$PWD/engine/tests/kafka
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"
# shellcheck source=engine/connect/tests/install.sh
. engine/connect/tests/install.sh
command -v ip >/dev/null || { apt-get update -q && apt-get install -yq iproute2; }

printf '%s\n' group.initial.rebalance.delay.ms=0 auto.create.topics.enable=false >"$work/cluster.properties"
serve_tribunal "$tribunal" "$work/cluster.properties" 1
[ $# -gt 0 ] || set -- clients served database.Local
export TRIBUNAL=$tribunal EXAMPLES=$examples JARS=$jars BOOTSTRAP=$bootstrap ROUNDS=0 PYTHONPATH=engine/security/tests:engine/connect/tests
printf '%s\n' "$@" | xargs -P 3 -n 1 timeout 600 "$python" -B -m unittest
