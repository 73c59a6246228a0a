#!/usr/bin/env bash
# Builds target/tuned/tribunal, which gives the same results as the release build and runs campaigns faster.
#
# It builds twice: an instrumented binary that records which code training/run.sh executes, then one optimized with that profile
# (profile-guided optimization). Needs `rustup component add llvm-tools`, or an llvm-profdata of rustc's LLVM version on the PATH.
# RUSTFLAGS is not used.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ $# != 0 ]; then
    sed -n '2,6s/^# *//p' "$0"
    [ "$1" = --help ] && exit 0
    exit 2
fi

host=$(rustc --print host-tuple)
llvm=$(rustc -vV | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')

# Another major version may not read the counts, and that would show only after the first build.
find_profdata() {
    local candidate
    for candidate in "$(rustc --print sysroot)/lib/rustlib/$host/bin/llvm-profdata" "llvm-profdata-$llvm" llvm-profdata; do
        if [[ $("$candidate" merge --version 2>/dev/null) == *"LLVM version $llvm."* ]]; then
            echo "$candidate"
            return
        fi
    done
    echo "there is no llvm-profdata of LLVM $llvm: run 'rustup component add llvm-tools', or put one on the PATH" >&2
    return 2
}
profdata=$(find_profdata)

out=$PWD/target/tuned
counts=$out/counts.profdata

# build DIRECTORY FLAG: every crate gets the flag. With a target, build scripts and macros do not.
build() {
    CARGO_ENCODED_RUSTFLAGS=$2 cargo build --release --locked --package tribunal --bin tribunal \
        --target "$host" --target-dir "$out/$1"
}

build counting "-Cprofile-generate=$out/raw"
counting=$out/counting/$host/release/tribunal
if [ ! -e "$counts" ] || [ -n "$(find "$counting" bench/training -newer "$counts")" ]; then
    rm -rf "$out/raw"
    LLVM_PROFILE_FILE=$out/raw/%m.profraw bench/training/run.sh "$counting"
    "$profdata" merge --output "$counts.new" "$out/raw"
    mv "$counts.new" "$counts"
fi

# No fat LTO: it would build twenty minutes longer, and with the counts it gains nothing.
build optimised "-Cprofile-use=$counts"
install "$out/optimised/$host/release/tribunal" "$out/tribunal"
echo "target/tuned/tribunal is built"
