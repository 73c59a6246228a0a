#!/usr/bin/env bash
# run.sh DIRECTORY prints what Spring Boot builds from the file in each subdirectory. src/tests/spring/mod.rs calls it.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
jars=$("$here/../../../../engine/tests/kafka/jars.sh" "$here/pom.xml")
classes=$(mktemp -d)
trap 'rm -rf "$classes"' EXIT
javac --release 25 -proc:none -cp "$jars/*" -d "$classes" "$here/Built.java"
timeout 600 java -XX:TieredStopAtLevel=1 -cp "$classes:$jars/*" Built "$1"
