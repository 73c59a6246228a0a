#!/usr/bin/env bash
# run.sh TRIBUNAL [TEST...] runs `tribunal try` on right and wrong applications. `Sample` needs only Python; the other tests also
# Java, Go and Node. Installs the clients. Everything is on loopback.
set -euo pipefail
tribunal=$(realpath "${1:?expected the tribunal binary}")
shift
cd "$(dirname "$0")/../../.."
built=$PWD/target/ci/try applications=$PWD/sim/try/tests/applications
python=$PWD/target/ci/confluent-kafka-2.16.2
if [ ! -e "$python/installed" ]; then
    python3 -m venv --clear "$python"
    "$python/bin/pip" install --quiet --disable-pip-version-check confluent-kafka==2.16.2
    touch "$python/installed"
fi
mkdir -p "$built"
if [ "$*" != Sample ]; then
    jars=$(engine/tests/kafka/jars.sh)
    javac --release 25 -d "$built" -cp "$jars/*" "$applications/Billing.java"
    (cd "$applications/go" && go build -o "$built/billing" .)
    [ -e "$built/node_modules/kafkajs" ] || npm install --prefix "$built" --silent --no-audit --no-fund kafkajs@2.2.4
    cp "$applications/node/billing.mjs" "$built/"
    export CLASSPATH="$built:$jars/*"
fi
TRIBUNAL=$tribunal BUILT=$built timeout 3000 "$python/bin/python" sim/try/tests/trials.py "$@"
