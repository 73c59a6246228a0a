#!/usr/bin/env bash
# run.sh TRIBUNAL [--kafka] [TEST...] runs `tribunal mirror` between a served cluster, which each test starts for itself, and another
# served cluster or Apache Kafka. With --old-kafka, the source is Kafka 2.8. With --mirrormaker [FIRST..LAST], it is compared with
# MirrorMaker on those seeds. Installs what it needs. Everything is on loopback.
set -euo pipefail
tribunal=$(realpath "${1:?expected the tribunal binary}")
shift
cd "$(dirname "$0")/../../.."
here=$PWD/engine/tests/kafka
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"

client=target/ci/kafka-python-3.0.13-confluent-kafka-2.16.2
if [ ! -e "$client/installed" ]; then
    python3 -m venv --clear "$client"
    "$client/bin/pip" install --quiet --disable-pip-version-check kafka-python==3.0.13 confluent-kafka==2.16.2
    touch "$client/installed"
fi

export TRIBUNAL=$tribunal PYTHONDONTWRITEBYTECODE=1 SERVER=tribunal
tests=engine/mirror/tests script=mirror.py
case ${1:-} in
    --mirrormaker)
        jars=$("$here/jars.sh" "$tests/mirrormaker.xml")
        JARS=$jars timeout 1200 "$client/bin/python" "$tests/mirrormaker.py" "${2:-1..20}"
        exit
        ;;
    --old-kafka)
        shift
        jars=$("$here/jars.sh" "$tests/old_kafka.xml") script=old_kafka.py
        ;;
esac

printf '%s\n' group.initial.rebalance.delay.ms=0 offsets.topic.num.partitions=1 auto.create.topics.enable=false >"$work/cluster.properties"
if [ "${1:-}" = --kafka ]; then
    shift
    SERVER=kafka
    serve_kafka "$work/cluster.properties" 3
else
    serve_tribunal "$tribunal" "$work/cluster.properties" 3
fi
JARS=$jars BOOTSTRAP=$bootstrap PROPERTIES=$work/cluster.properties timeout 1200 "$client/bin/python" "$tests/$script" "$@"
