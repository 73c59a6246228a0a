#!/usr/bin/env bash
# packages.sh TRIBUNAL runs the example of the Python package from its wheel, in a fresh virtual environment, and that of the JUnit
# extension.
set -euo pipefail
tribunal=$(realpath "${1:?expected the tribunal binary}")
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

python/build.sh "$tribunal" "$work"
python3 -m venv "$work/fresh"
"$work/fresh/bin/pip" install --quiet --disable-pip-version-check "$work"/tribunal_kafka-*.whl pytest==9.2.0 confluent-kafka==2.16.2
cp -R python/tests junit "$work"
cd "$work"
fresh/bin/tribunal --version
timeout 300 fresh/bin/pytest --quiet tests
TRIBUNAL=$tribunal timeout 600 mvn --quiet --batch-mode --file junit/pom.xml test
