#!/usr/bin/env bash
# bench/connect/run.sh [SECONDS]: what pgbench can write beside what `tribunal connect` can capture, on loopback.
#
# pgbench runs at its full speed twice: while the worker captures, and while it is stopped. The second time gives a backlog, and so the
# worker's own speed. Needs Linux, and installs PostgreSQL.
set -euo pipefail
cd "$(dirname "$0")/../.."
here=$PWD/engine/tests/kafka
# shellcheck source=engine/tests/kafka/servers.sh
. "$here/servers.sh"
# shellcheck source=engine/connect/tests/install.sh
. engine/connect/tests/install.sh

seconds=${1:-30} bin=$(dirname "$(compgen -G '/usr/lib/postgresql/*/bin/initdb' | sort -V | tail -1)")
cargo build --release --locked --quiet --bin tribunal
printf '%s\n' log.retention.bytes=268435456 log.segment.bytes=134217728 log.retention.check.interval.ms=1000 >"$work/cluster.properties"
serve_tribunal target/release/tribunal "$work/cluster.properties" 1

as_user=()
mkdir "$work/data"
if [ "$(id -u)" = 0 ]; then
    as_user=(setpriv --reuid postgres --regid postgres --clear-groups)
    chmod 755 "$work"
    chown postgres "$work/data"
fi
PGPORT=$(free_ports 1)
export PGHOST=127.0.0.1 PGPORT PGUSER=postgres PGDATABASE=postgres
(cd / && "${as_user[@]}" "$bin/initdb" -D "$work/data" -U postgres -A trust --no-sync >/dev/null)
# Commits that do not wait for the disk give the highest rate.
(cd / && exec "${as_user[@]}" "$bin/postgres" -D "$work/data" -k '' --wal_level=logical --synchronous_commit=off 2>/dev/null) &
servers+=($!)
timeout 60 bash -c "until $bin/pg_isready -q; do sleep 0.1; done"
"$bin/pgbench" --initialize --scale 4 --quiet 2>/dev/null
# One table has no key, and only gets inserts.
"$bin/psql" -qc 'CREATE PUBLICATION dbz_publication FOR ALL TABLES'

# catch_up: waits until the slot has all that is committed, and prints how many seconds that took.
catch_up() {
    local end began=$EPOCHREALTIME
    end=$("$bin/psql" -qAtc 'SELECT pg_current_wal_lsn()')
    for _ in $(seq 3000); do
        [ "$("$bin/psql" -qAtc "SELECT confirmed_flush_lsn >= '$end' FROM pg_replication_slots")" != t ] || break
        sleep 0.1
    done
    awk "BEGIN { printf \"%.1f\", $EPOCHREALTIME - $began }"
}

# changes: runs pgbench, and prints how many rows it changed.
changes() {
    "$bin/pgbench" --no-vacuum --client 4 --time "$seconds" | awk '/actually processed/ { print 4 * $NF }'
}

start_worker() {
    target/release/tribunal connect "$work/worker.properties" "$work/source.properties" --log-level error &
    servers[2]=$!
}

# stop_worker: also keeps its peak memory in `memory`, if that is the highest so far.
stop_worker() {
    memory=$(awk -v most="$memory" '/VmHWM/ { mb = int($2 * 1024 / 1e6); print (mb > most ? mb : most) }' "/proc/${servers[2]}/status")
    kill "${servers[2]}"
    wait "${servers[2]}"
    unset 'servers[2]'
}

printf '%s\n' name=bench connector.class=PostgresConnector database.hostname=127.0.0.1 "database.port=$PGPORT" database.user=postgres \
    database.dbname=postgres topic.prefix=bench snapshot.mode=no_data >"$work/source.properties"
echo '| JSON | pgbench beside the worker, changes/s | Lag at its end | pgbench alone | The worker on a backlog | Peak memory |'
echo '|---|--:|--:|--:|--:|--:|'
for schemas in false true; do
    printf '%s\n' "bootstrap.servers=$bootstrap" {key,value}.converter=JsonConverter {key,value}".converter.schemas.enable=$schemas" \
        "offset.storage.file.filename=$work/offsets" offset.flush.interval.ms=200 >"$work/worker.properties"
    memory=0
    start_worker
    catch_up >/dev/null
    beside=$(changes) lag=$(catch_up)
    stop_worker
    alone=$(changes)
    start_worker
    took=$(catch_up)
    stop_worker
    awk "BEGIN { printf \"| \`schemas.enable=$schemas\` | %d | $lag s | %d | %d = %.2f times that | $memory MB |\n\", \
        $beside / $seconds, $alone / $seconds, $alone / $took, $seconds / $took }"
done
