#!/usr/bin/env bash
# Does Apache Kafka take the settings of the scenarios?
#
#     engine/tests/kafka/settings.sh [TRIBUNAL]     tells every setting that Kafka refuses
#                                                   (TRIBUNAL: the binary, by default target/release/tribunal)
#
# The museum is asked about, too: its bugs are in the protocol, and its settings are meant to be right.
# Kafka's version is in pom.xml (see jars.sh). Everything runs on loopback.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$here/../../.."
jars=$("$here/jars.sh")
tribunal=$(realpath "${1:-target/release/tribunal}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cp -r scenarios "$work"
(cd "$work" && python3 "$here/settings.py" "$tribunal" scenarios/{,museum/}*.toml >variants.json)
javac --release 25 -nowarn -d "$work/classes" -cp "$jars/*" "$here"/{Settings,Messages}.java 2>&1 | grep -v '^Note:' || true
# Most of the time goes into starting: a JVM that optimizes less is done sooner.
java -Xmx1g -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=off -cp "$work/classes:$jars/*" Settings "$work" <"$work/variants.json"
