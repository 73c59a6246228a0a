#!/usr/bin/env bash
# build.sh [TRIBUNAL] DIR builds a wheel for this platform, and puts it into DIR. The wheel contains the command TRIBUNAL, or else the
# tuned build, which bench/tuned.sh makes first.
set -euo pipefail
if [[ $# != [12] || $1 == -* || -f ${!#} ]]; then
    echo "usage: build.sh [TRIBUNAL] DIR" >&2
    exit 2
fi
tribunal=$1 out=${!#}
if [ $# = 1 ]; then
    root=$(dirname "$0")/../../..
    "$root/bench/tuned.sh"
    tribunal=$root/target/tuned/tribunal
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -R "$(dirname "$0")"/{pyproject.toml,tribunal} "$work"
mkdir -p "$work/tribunal/bin" "$out"
strip -o "$work/tribunal/bin/tribunal" "$tribunal"
python3 -m venv "$work/tools"
"$work/tools/bin/pip" install --quiet --disable-pip-version-check wheel==0.48.0
"$work/tools/bin/pip" wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$work/dist" "$work"
platform=$(python3 -c 'import re, sysconfig; print(re.sub("[-.]", "_", sysconfig.get_platform()))')
"$work/tools/bin/wheel" tags --remove --platform-tag "$platform" "$work"/dist/*.whl
mv "$work"/dist/*.whl "$out"
