#!/usr/bin/env bash
# run.sh TRIBUNAL [TEST...] runs `tribunal try` on right and wrong applications. `Sample` needs only Python; the other tests also
# Java, Go, Node, curl and user namespaces. Installs the clients. Everything is on loopback, or in a network namespace of its own.
set -euo pipefail
tribunal=$(realpath "${1:?expected the tribunal binary}")
shift
cd "$(dirname "$0")/../../.."
built=$PWD/target/ci/try tests=$PWD/sim/try/tests
confluent=2.17.0
python=$PWD/target/ci/confluent-kafka-$confluent
if [ ! -e "$python/installed" ]; then
    python3 -m venv --clear "$python"
    "$python/bin/pip" install --quiet --disable-pip-version-check "confluent-kafka==$confluent"
    touch "$python/installed"
fi
mkdir -p "$built"
if [ "$*" != Sample ]; then
    command -v ip >/dev/null || { apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -yq --no-install-recommends iproute2; }
    "$python/bin/pip" install --quiet --disable-pip-version-check "confluent-kafka[avro]==$confluent"
    jars=$(engine/tests/kafka/jars.sh)
    javac --release 25 -d "$built" -cp "$jars/*" "$tests/applications/Billing.java"
    (cd "$tests/applications/go" && go build -o "$built/billing" .)
    [ -e "$built/node_modules/@confluentinc/schemaregistry" ] ||
        npm install --prefix "$built" --silent --no-audit --no-fund kafkajs@2.2.4 @confluentinc/schemaregistry@1.10.1 @bufbuild/protobuf@2.17.0
    cp "$tests/applications/node/billing.mjs" "$tests/services/protobuf-billing.mjs" "$built/"
    export CLASSPATH="$built:$jars/*"
fi
cd "$tests"
TRIBUNAL=$tribunal BUILT=$built timeout 7200 "$python/bin/python" -m unittest "${@/#/-k}" trials kinds
