#!/usr/bin/env bash
# jars.sh [POM] prints the folder with the jars of Apache Kafka, or of another POM. They are fetched with Maven, once.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
pom=${1:-$here/pom.xml}
version=$(sed -n 's/.*<kafka.version>\(.*\)<.*/\1/p' "$pom")
jars=$here/../../../target/kafka/$version-$(cksum <"$pom" | cut -d ' ' -f 1)
if [ ! -d "$jars" ]; then
    mkdir -p "$(dirname "$jars")"
    aside=$(mktemp -d "$(dirname "$jars")/fetching.XXXXXX")
    timeout 600 mvn --quiet --batch-mode --file "$pom" dependency:copy-dependencies -DoutputDirectory="$aside" >&2 || {
        rm -rf "$aside"
        echo "cannot fetch Kafka's jars with mvn: are Maven and a JDK from 25 on here, and is the package index reachable?" >&2
        exit 1
    }
    mv "$aside" "$jars"
fi
cd "$jars" && pwd
