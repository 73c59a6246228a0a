#!/usr/bin/env bash
# build.sh TRIBUNAL DIR builds a wheel for this platform that contains the command TRIBUNAL, and puts it into DIR.
set -euo pipefail
tribunal=${1:?expected the tribunal binary} out=${2:?expected a directory for the wheel}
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
