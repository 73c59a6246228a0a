#!/usr/bin/env bash
# picture.sh [TRIBUNAL] updates docs/report.png from the report of `tribunal demo`. It needs Chromium, which run.sh installs.
# picture.txt gets the demo's answer, so that a test of the manual can tell when the picture is out of date.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../../.." && pwd)
tribunal=$(realpath "${1:-$root/target/debug/tribunal}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

env -u COLUMNS "$tribunal" demo --out demo >printed
flags=(--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking --disable-component-update
    --disable-sync --hide-scrollbars "--user-data-dir=$work/profile")
[ "$(id -u)" != 0 ] || flags+=(--no-sandbox)
"${CHROMIUM:-chromium}" "${flags[@]}" --window-size=1240,660 --screenshot="$root/docs/report.png" "file://$work/demo/report.html"
sed -n '/ANSWER/,/^$/{/^$/q;p}' printed >"$here/picture.txt"
