#!/usr/bin/env bash
# Records what Kafka's own Rate and Avg classes compute, in rates/recorded.txt. A test of the engine compares its sensors with that.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
jars=$(cd "$here/../../.." && "$here/jars.sh")
java -cp "$jars/*" "$here/rates/Rates.java" >"$here/rates/recorded.txt"
