#!/bin/sh
# Checks a report in Chromium: run.sh [report.html] [screenshot directory]. With BROWSER=firefox it runs the player in Firefox.
# Without a file it checks the sample page that `cargo test -p tribunal-reports` leaves in target/tmp.
# Needs Node.js 26. Installs Debian's browser, and what drives it into target/browser-check.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../../.." && pwd)
report=${1:-$root/target/tmp/report.html}
tools=$root/target/browser-check
shots=${2:-$tools/screenshots}
[ -f "$report" ] || { echo "no report at $report: run cargo test -p tribunal-reports first" >&2; exit 2; }
report=$(cd "$(dirname "$report")" && pwd)/$(basename "$report")
mkdir -p "$shots"
shots=$(cd "$shots" && pwd)

case ${BROWSER:-} in
    firefox) browser=firefox-esr driver=puppeteer-core@26 script=firefox.mjs ;;
    *) browser=chromium driver=playwright-core@1 script=check.mjs ;;
esac
command -v "$browser" >/dev/null || { apt-get update -q && apt-get install -yq "$browser"; }
mkdir -p "$tools"
cd "$tools"
[ -f package.json ] || echo '{"private": true}' >package.json
[ -d "node_modules/${driver%@*}" ] && [ -d node_modules/axe-core ] ||
    npm install --no-audit --no-fund "$driver" axe-core@4
exec node "$here/$script" "$report" "$shots"
