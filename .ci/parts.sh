# shellcheck shell=bash
# The checks that `run` and `full` share, one function each. README.md describes them.
# A check with `$1` runs a sample with the build of the tests if that is `sample`, and everything with the release build otherwise.

# Builds the command for a tier, and sets `tribunal` to its path.
build() {
    if [ "$1" = sample ]; then
        # The same packages and features as in `cargo test`, so that nothing is compiled again.
        cargo test --locked --no-run --quiet
        tribunal=target/debug/tribunal
    else
        cargo build --release --locked --bin tribunal
        tribunal=target/release/tribunal
    fi
}

# Runs a command, and shows its output only if it fails.
quietly() {
    local status=0
    echo "$*"
    "$@" >target/ci/last.log 2>&1 || status=$?
    [ "$status" = 0 ] || cat target/ci/last.log
    return "$status"
}

# Checks that the last run has the headline that sim/tests/headlines.tsv expects of a scenario, if it has a row.
has_headline() {
    local expected
    expected=$(awk -F '\t' -v name="$1" '$1 == name { print $2 }' sim/tests/headlines.tsv)
    [[ $(tr -s '\n ' ' ' <target/ci/last.log) == *"$expected"* ]] && return
    cat target/ci/last.log
    echo "$1: the output does not have \"$expected\"" >&2
    return 1
}

part_format() {
    cargo fmt --version >/dev/null 2>&1 || rustup component add rustfmt
    cargo fmt --all -- --check
}

part_lints() {
    cargo clippy --version >/dev/null 2>&1 || rustup component add clippy
    cargo clippy --workspace --all-targets --locked -- -D warnings
    cargo check -p tribunal-engine --no-default-features --locked
    local core engine
    core=$(cargo tree -p tribunal-engine --no-default-features -e normal --locked)
    engine=$(cargo tree -p tribunal-engine --all-features -e normal --locked)
    if grep -E '(tokio|turmoil|futures)' <<<"$core"; then
        echo "the engine's core depends on a runtime" >&2
        return 1
    fi
    if grep turmoil <<<"$engine"; then
        echo "the engine depends on turmoil" >&2
        return 1
    fi
}

part_scripts() {
    .ci/lint-scripts
}

part_tests() {
    cargo test --locked
}

part_slow-tests() {
    cargo test --locked --test it -- --ignored
}

part_benches() {
    # The profile of the tests reuses what they have built.
    cargo bench --locked --profile test -- --test
}

part_regressions() {
    build "$1"
    for file in sim/tests/regressions/*.toml; do
        quietly "$tribunal" run "$file" --no-advice --no-report
    done
}

part_scenarios() {
    build "$1"
    if [ "$1" = sample ]; then
        for name in steady controller-crash coordinator-crash disk-replaced late-commit rolling-restart; do
            quietly "$tribunal" run "scenarios/$name.toml" --seeds 1..2 --no-advice --out "target/ci/library/$name"
        done
        return
    fi
    # With all their seeds, and with advice. In leader-crash, acks=1 loses so few records that ten seeds are not enough.
    for name in leader-crash steady; do
        quietly "$tribunal" run "scenarios/$name.toml" --out "target/ci/$name"
        has_headline "$name"
    done
    for file in scenarios/*.toml; do
        name=$(basename "$file" .toml)
        case $name in
            leader-crash) continue ;;
            offset-expiry | hundred-members | rebalance-storm) seeds=1..2 ;;
            *) seeds=1..10 ;;
        esac
        quietly "$tribunal" run "$file" --seeds "$seeds" --no-advice --out "target/ci/library/$name"
        has_headline "$name"
    done
}

part_schema() {
    build "$1"
    local validator=target/ci/jsonschema-4.26.0
    if [ ! -e "$validator/installed" ]; then
        python3 -m venv --clear "$validator"
        "$validator/bin/pip" install --quiet --disable-pip-version-check jsonschema==4.26.0
        touch "$validator/installed"
    fi
    "$validator/bin/python" sim/tests/schema.py "$tribunal"
}

part_known-bugs() {
    build "$1"
    local files=(scenarios/museum/*.toml) most=60
    if [ "$1" = sample ]; then
        # `cargo test` finds bugs of replication, the controller quorum and groups. These are bugs of transactions.
        files=(scenarios/museum/{committed-read-to-high-watermark,zombie-ends-transaction}.toml) most=2
    fi
    for file in "${files[@]}"; do
        asked=$(sed -n 's/^seeds = "1\.\.\([0-9]*\)".*/\1/p' "$file")
        quietly "$tribunal" run "$file" --seeds "1..$((asked < most ? asked : most))" --no-advice \
            --out "target/ci/known-bugs/$(basename "$file" .toml)"
        [ "$1" = sample ] || has_headline "$(basename "$file" .toml)"
    done
}

part_swarm() {
    build "$1"
    local worlds=1..1500
    # `part_determinism` judges the first hundred.
    [ "$1" != sample ] || worlds=1..10
    "$tribunal" swarm --worlds "$worlds" --out target/ci/swarm
    [ "$1" = sample ] || "$tribunal" known-bugs
}

part_determinism() {
    build "$1"
    local seeds=1..5 worlds=1..1000
    [ "$1" != sample ] || seeds=1..1 worlds=1..100
    for network in turmoil direct; do
        "$tribunal" doctor scenarios/leader-crash.toml --seeds "$seeds" --network "$network"
    done
    "$tribunal" doctor --worlds "$worlds" | tee target/ci/doctor.log
    if grep -q 'has a finding' target/ci/doctor.log; then return 1; fi
}

part_kafka() {
    build "$1"
    if [ "$1" = sample ]; then
        quietly engine/tests/kafka/run.sh "$tribunal" data transactions
    else
        engine/tests/kafka/run.sh "$tribunal"
        quietly engine/tests/kafka/live.sh "$tribunal"
    fi
}

part_versions() {
    sim/tests/versions/defaults.sh | diff sim/tests/versions/defaults.tsv -
    build "$1"
    sim/tests/versions/compare.sh "$tribunal"
}

part_clients() {
    build "$1"
    local clients=(untimed)
    [ "$1" != sample ] || clients=(java confluent)
    engine/tests/clients/run.sh "$tribunal" "${clients[@]}"
}

part_spring() {
    cargo test --locked -p tribunal-settings -- --include-ignored spring
}

part_metrics() {
    build "$1"
    quietly engine/exporter/tests/run.sh "$tribunal"
    quietly python3 sim/alerts/tests/alerts.py "$tribunal" "$1"
}

part_streams() {
    build "$1"
    if [ "$1" = sample ]; then
        # Of an example that has tests, `cargo test` builds only the tests.
        cargo build --locked --examples
        quietly engine/streams/tests/kills.sh target/debug/examples 10 "$tribunal"
        return
    fi
    cargo build --release --locked --bin tribunal --example revenue --example shop
    for name in windowed-count table-join stream-join; do
        quietly "$tribunal" run "sim/tests/streams/$name.toml" --no-advice --out "target/ci/streams/$name"
    done
    engine/streams/tests/kills.sh target/release/examples 120 "$tribunal"
    engine/streams/tests/kills.sh target/release/examples 120 --kafka
}

part_connect() {
    build "$1"
    if [ "$1" = sample ]; then
        quietly engine/connect/tests/run.sh "$tribunal" 2
        return
    fi
    quietly "$tribunal" run sim/tests/connect/crashes.toml --no-advice --out target/ci/connect
    engine/connect/tests/run.sh "$tribunal" 10
    engine/connect/tests/run.sh "$tribunal" 10 --kafka
    engine/connect/tests/compare.sh "$tribunal"
}

part_mirror() {
    build "$1"
    if [ "$1" = sample ]; then
        quietly engine/mirror/tests/run.sh "$tribunal" Mirror Positions
        return
    fi
    quietly "$tribunal" run sim/tests/mirror/disasters.toml --no-advice --out target/ci/mirror
    engine/mirror/tests/run.sh "$tribunal"
    engine/mirror/tests/run.sh "$tribunal" --kafka
    engine/mirror/tests/run.sh "$tribunal" --old-kafka
    engine/mirror/tests/run.sh "$tribunal" --mirrormaker
}

part_security() {
    build "$1"
    quietly engine/tests/kafka/secured.sh "$tribunal"
    if [ "$1" = sample ]; then
        quietly engine/security/tests/run.sh "$tribunal" target/debug/examples
        return
    fi
    cargo build --release --locked --bin tribunal --example secured
    engine/security/tests/run.sh "$tribunal" target/release/examples clients served database.Local database.Remote
}

part_load() {
    build "$1"
    if [ "$1" = sample ]; then
        quietly sim/load/tests/run.sh "$tribunal" sample
        return
    fi
    cargo test --locked -p tribunal-load -- --ignored
    sim/load/tests/run.sh "$tribunal"
    sim/load/tests/run.sh "$tribunal" --kafka
    cp target/ci/load/kafka/verdicts.Hooks.test_safe_*/out/report.html target/ci/load/page-bench.html
    reports/tests/browser/run.sh target/ci/load/page-bench.html target/ci/load/screenshots
}

part_try() {
    build "$1"
    if [ "$1" = sample ]; then
        quietly sim/try/tests/run.sh "$tribunal" Sample
        quietly sim/try/tests/packages.sh "$tribunal"
        return
    fi
    sim/try/tests/run.sh "$tribunal"
    sim/try/tests/packages.sh "$tribunal"
    cp target/ci/try/trials/python-worker-pool-0/report.html target/ci/try/page-try.html
    reports/tests/browser/run.sh target/ci/try/page-try.html target/ci/try/screenshots
}

part_timed-clients() {
    build "$1"
    engine/tests/clients/run.sh "$tribunal" timed
}

# in_browser NAME ARGUMENTS...: runs a scenario, and checks its report in Chromium.
in_browser() {
    quietly "$tribunal" run "$@" --out "target/ci/browser/$1"
    reports/tests/browser/run.sh "target/ci/browser/$1/report.html" "target/ci/browser/$1/screenshots"
}

# Installs the command as users do, from the last commit and from packages, and runs the demo outside the checkout.
part_install() {
    local outside crate patches=()
    outside=$(mktemp -d)
    cargo install --locked --git "file://$PWD" --root "$outside/git" tribunal
    (cd "$outside" && git/bin/tribunal demo)
    cargo package --workspace --exclude tribunal-bench --locked --no-verify --target-dir "$outside"
    for crate in "$outside"/package/*.crate; do tar -xf "$crate" -C "$outside"; done
    for crate in "$outside"/tribunal-[a-z]*-*/; do
        crate=$(basename "$crate")
        patches+=(--config "patch.crates-io.${crate%-*}.path='$outside/$crate'")
    done
    # Only the contents of the packages matter here, so they are not optimised.
    (cd "$outside" && cargo install --config profile.release.opt-level=0 "${patches[@]}" --path tribunal-[0-9]* --root packaged)
    (cd "$outside" && packaged/bin/tribunal demo)
    rm -rf "$outside"
}

part_browser() {
    build "$1"
    if [ "$1" = sample ]; then
        in_browser acks
    else
        in_browser leader-crash
        BROWSER=firefox reports/tests/browser/run.sh target/ci/browser/leader-crash/report.html target/ci/browser/leader-crash/screenshots
        in_browser exactly-once --seeds 1..2 --no-advice
        in_browser rebalance-storm --seeds 1..2 --no-advice
        in_browser offset-flush --seeds 1..2
        in_browser site-lost --seeds 1..2 --no-advice
    fi
    local swarm=target/ci/browser/swarm
    "$tribunal" swarm --worlds 1..3 --protocol truncate-to-high-watermark --shrink-runs 4 --out "$swarm" || [ $? = 1 ]
    reports/tests/browser/run.sh "$swarm/report.html" "$swarm/screenshots"
}

minutes() {
    printf '%3d:%02d  %s\n' $(($1 / 60)) $(($1 % 60)) "$2"
}

# run_parts TIER PART...: stops at the first part that fails. Ends with the time that each part took.
run_parts() {
    mkdir -p target/ci
    times='' current=''
    trap 'printf "\n%s" "$times"; minutes $SECONDS "in total"; [ -z "$current" ] || echo "FAILED: $current" >&2' EXIT
    for current in "${@:2}"; do
        local start=$SECONDS
        printf '\n== %s\n' "$current"
        "part_$current" "$1"
        times+=$(minutes $((SECONDS - start)) "$current")$'\n'
    done
    current=''
}
