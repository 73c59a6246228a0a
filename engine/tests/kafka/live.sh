#!/usr/bin/env bash
# Runs Kafka's Java clients against a cluster with racks. The same checks must pass on Apache Kafka and on a served cluster.
#
#     engine/tests/kafka/live.sh TRIBUNAL [PROGRAM...]    against `tribunal serve` (TRIBUNAL is the binary)
#     engine/tests/kafka/live.sh --kafka [PROGRAM...]     against Apache Kafka
#
# The programs are in `live`: Racks and Migration. Kafka's version is in pom.xml (see jars.sh). Everything runs on loopback.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"

target=${1:?expected the tribunal binary or --kafka}
shift
[ $# -gt 0 ] || set -- Racks Migration
javac --release 25 -nowarn -d "$work/classes" -cp "$jars/*" "$here"/live/*.java
if [ "$target" = --kafka ]; then
    serve_kafka "$here/live/cluster.properties" 4 a,b,c,a
else
    serve_tribunal "$target" "$here/live/cluster.properties" 4 a,b,c,a
fi
for program in "$@"; do
    timeout 500 java -cp "$work/classes:$jars/*" -Dorg.slf4j.simpleLogger.defaultLogLevel=error "$program" "$bootstrap"
done
