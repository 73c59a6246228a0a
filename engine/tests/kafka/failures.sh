#!/usr/bin/env bash
# How do Apache Kafka, `tribunal serve` and the simulation behave under the same failures?
#
#     engine/tests/kafka/failures.sh TRIBUNAL [--rounds N] [--only CASE] [--on kafka,served,simulated]
#
# Prints a table, and on stderr how far it is. TRIBUNAL is the binary; the cases are in failures/Failures.java.
# Kafka's version is in pom.xml (see jars.sh). Everything runs on loopback.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
tribunal=$(command -v "${1:-target/release/tribunal}") || { echo "no such binary: ${1:-target/release/tribunal}" >&2 && exit 2; }
jars=$("$here/jars.sh")
classes=$jars/../failures
javac --release 25 -nowarn -d "$classes" -cp "$jars/*" "$here"/failures/*.java
# `exec`, so that Ctrl-C and a signal reach the program that ends the nodes.
exec java -Xmx512m -Dorg.slf4j.simpleLogger.defaultLogLevel=off -cp "$classes:$jars/*" Failures "$here/failures" "$(realpath "$tribunal")" "${@:2}"
