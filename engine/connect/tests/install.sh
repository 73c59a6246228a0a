# shellcheck shell=bash
# Installs PostgreSQL and a Kafka client, and sets `python` to an interpreter that has the client. Sourced in the repository's root.
compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null ||
    { apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -yq --no-install-recommends postgresql; }
python=target/ci/confluent-kafka-2.16.2
if [ ! -e "$python/installed" ]; then
    python3 -m venv --clear "$python"
    "$python/bin/pip" install --quiet --disable-pip-version-check confluent-kafka==2.16.2
    touch "$python/installed"
fi
python+=/bin/python
