#!/usr/bin/env bash
# run.sh TRIBUNAL checks `tribunal serve --metrics`, the dashboard and the alert rules with Prometheus. Installs what it needs.
set -euo pipefail
tribunal=$(realpath "${1:?expected the tribunal binary}")
cd "$(dirname "$0")/../../.."

command -v promtool >/dev/null || { apt-get update -q && apt-get install -yq --no-install-recommends prometheus; }
python=target/ci/confluent-kafka-2.16.2
if [ ! -e "$python/installed" ]; then
    python3 -m venv --clear "$python"
    "$python/bin/pip" install --quiet --disable-pip-version-check confluent-kafka==2.16.2
    touch "$python/installed"
fi
exec "$python/bin/python" engine/exporter/tests/prometheus.py "$tribunal"
