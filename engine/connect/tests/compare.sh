#!/usr/bin/env bash
# compare.sh TRIBUNAL [FIRST LAST] gives Debezium and `tribunal connect` the same random statements for each seed, and compares
# what they write. Installs what it needs. Everything is on loopback.
set -euo pipefail
tribunal=$(realpath "${1:?expected the tribunal binary}")
cd "$(dirname "$0")/../../.."
here=$PWD/engine/tests/kafka
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"
# shellcheck source=engine/connect/tests/install.sh
. engine/connect/tests/install.sh
debezium=$("$here/jars.sh" engine/connect/tests/debezium/pom.xml)

# The name of a topic is part of its keys, so each program writes to a cluster of its own.
echo auto.create.topics.enable=false >"$work/cluster.properties"
serve_tribunal "$tribunal" "$work/cluster.properties" 1
first=$bootstrap
: >"$work/out"
serve_tribunal "$tribunal" "$work/cluster.properties" 1
timeout 1200 "$python" engine/connect/tests/compare.py "$tribunal" "$first" "$debezium" "$bootstrap" "${2:-1}" "${3:-20}"
