#!/usr/bin/env bash
# compare.sh TRIBUNAL: Apache Kafka 3.9 and 4.4 must have the outcomes that their simulations have, in three runs of each scenario here.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
kafka=$here/../../../engine/tests/kafka
tribunal=${1:?expected the tribunal binary}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# simulated VERSION SCENARIO GUARANTEE
simulated() {
    for seed in 1 2 3; do
        "$tribunal" run "$here/$2.toml" --variant "kafka=$1" --seed "$seed" --no-advice --no-report --json | python3 -c '
import json, sys
verdict = next(one for one in json.load(sys.stdin)["variants"][0]["verdicts"] if one["guarantee"] == sys.argv[2])
print(sys.argv[1], verdict["outcome"].replace("allowed", "violated"))' "$2" "$3"
    done
}

for release in 3.9.1 4.4.0; do
    sed "s|<kafka.version>.*<|<kafka.version>$release<|; /kafka-streams/d" "$kafka/pom.xml" >"$work/pom.xml"
    jars=$("$kafka/jars.sh" "$work/pom.xml")
    mkdir "$work/$release"
    javac --release 25 -nowarn -proc:none -d "$work/classes" -cp "$jars/*" "$here"/{Cluster,Proxy,Outcomes}.java
    echo "Kafka $release"
    timeout 1200 java -cp "$work/classes:$jars/*" -Dorg.slf4j.simpleLogger.defaultLogLevel=off Outcomes "$work/$release" | tee "$work/real"
    {
        simulated "${release%.*}" late-commit transactions-atomic
        simulated "${release%.*}" overtaken recovers
        simulated "${release%.*}" last-replica no-acked-record-lost
        simulated "${release%.*}" resent no-duplicates
    } | diff "$work/real" -
done
