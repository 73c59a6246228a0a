#!/usr/bin/env bash
# Builds target/tuned/tribunal, which gives the same results as the release build and runs campaigns faster.
#
# It builds twice: an instrumented binary that records which code a few scenarios execute, then one optimized with that profile
# (profile-guided optimization). Needs `rustup component add llvm-tools`, and takes ten minutes on two cores.
# RUSTFLAGS is not used.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ $# != 0 ]; then
    sed -n '2,6s/^# *//p' "$0"
    [ "$1" = --help ] && exit 0
    exit 2
fi

# Scenarios with their seeds: records, restarts, groups, transactions, compaction. None of them is measured in bench/figures.md.
scenarios="acks:1..8 rolling-restart:1..3 coordinator-crash:1 exactly-once:1 compaction:1"

host=$(rustc --print host-tuple)
merge="$(rustc --print sysroot)/lib/rustlib/$host/bin/llvm-profdata"
if [ ! -x "$merge" ]; then
    echo "$merge is missing: install it with 'rustup component add llvm-tools'" >&2
    exit 2
fi

out=$PWD/target/tuned
counts=$out/counts.profdata

# Its folder, and a flag for every crate. With a target, build scripts and macros do not get it.
build() {
    CARGO_ENCODED_RUSTFLAGS=$2 cargo build --release --locked --package tribunal --bin tribunal \
        --target "$host" --target-dir "$out/$1"
}

build counting "-Cprofile-generate=$out/raw"
counting=$out/counting/$host/release/tribunal
if [ "$counting" -nt "$counts" ]; then
    rm -rf "$out/raw"
    for scenario in $scenarios; do
        # One thread: several would lose counts. Exit code 1 says that an expectation needs more seeds.
        "$counting" run "${scenario%:*}" --seeds "${scenario#*:}" --jobs 1 --no-advice --no-report >/dev/null || [ $? = 1 ]
    done
    "$merge" merge --output "$counts" "$out/raw"
fi

# No fat LTO: it would build twenty minutes longer, and with the counts it gains nothing.
build optimised "-Cprofile-use=$counts"
install "$out/optimised/$host/release/tribunal" "$out/tribunal"
echo "target/tuned/tribunal is built"
