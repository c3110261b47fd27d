#!/usr/bin/env bash
# postgres.sh [DIR]: a PostgreSQL server with its data there, under pgbench; the server and the mount
# are killed, and everything that was committed is there.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/programs.sh"
programs=$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | sort -V | tail -n 1)
PATH=$programs:$PATH # before the wrappers of Debian, which take their time
command -v initdb >/dev/null || die "PostgreSQL's server programs are not there: fs/packages"
seconds=2
[ -z "${TOYSTORE_LONG:-}" ] || seconds=60

# The server refuses root. What it leaves of shared memory when it is killed ends with its namespace.
become postgres
by=(unshare --ipc -- "${by[@]}")
export PGHOST=$work/socket PGUSER=postgres PGDATABASE=postgres PGCONNECT_TIMEOUT=60
mkdir -m 777 "$PGHOST"

start_server() { # DATA
    "${by[@]}" "$programs/postgres" -D "$1" -k "$PGHOST" -c listen_addresses= \
        -c dynamic_shared_memory_type=sysv >>"$work/postgres.log" 2>&1 &
    pid_of[postgres]=$!
    wait_for 60 psql -qc "" || die "the server does not start in $1"
}

stop_server() {
    kill -INT "${pid_of[postgres]}"
    wait "${pid_of[postgres]}" || fail "the server ended with status $?"
    unset "pid_of[postgres]"
}

# With all of its processes: one that lived on would write into the data of the next server.
kill_server() {
    local parent=${pid_of[postgres]} children
    kill -STOP "$parent" 2>/dev/null # no new ones
    children=$(ps -o pid= --ppid "$parent")
    # shellcheck disable=SC2086 # a list of process ids
    kill -9 "$parent" $children 2>/dev/null
    wait "$parent" 2>/dev/null
    gone() { ! ps -o stat= -p "$(xargs <<<"$children" | tr ' ' ,)" | grep -v Z; }
    [ -z "$children" ] || wait_for 20 gone || fail "a process of the killed server lives on"
    unset "pid_of[postgres]"
}

# Rows are noted outside of the data once the server has said that they are committed.
start_clients() {
    local client
    clients=()
    for client in 1 2 3; do
        : >"$work/committed$client"
        seq -f "INSERT INTO rows VALUES ($client, %.0f) RETURNING number;" 1000000 |
            psql -qAt -v ON_ERROR_STOP=1 >"$work/committed$client" 2>/dev/null &
        clients+=($!)
    done
    wait_for 60 committed 30 || fail "nothing is committed"
}

committed() { # ROWS: by each client
    local client
    for client in 1 2 3; do
        [ "$(wc -l <"$work/committed$client")" -ge "$1" ] || return 1
    done
}

check_rows() { # WHAT
    local client missing
    wait "${clients[@]}" # the server has left them
    for client in 1 2 3; do
        missing=$(comm -23 <(grep -x '[0-9]*' "$work/committed$client" | sort) \
            <(psql -qAtc "SELECT number FROM rows WHERE client = $client" | sort) | wc -l)
        [ "$missing" = 0 ] || fail "$1: $missing of $(wc -l <"$work/committed$client") committed rows are missing"
    done
    psql -qc "DELETE FROM rows" || fail "$1: DELETE"
    check_tables "$1"
}

# The sums of pgbench's tables are equal at each moment; indexes have what their tables have.
check_tables() { # WHAT
    local sums
    sums=$(psql -qAtc "SELECT (SELECT sum(abalance) FROM pgbench_accounts) = sum(delta),
        (SELECT sum(tbalance) FROM pgbench_tellers) = sum(delta),
        (SELECT sum(bbalance) FROM pgbench_branches) = sum(delta) FROM pgbench_history")
    [ "$sums" = "t|t|t" ] || fail "$1: the sums of accounts, tellers and branches: $sums"
    pg_amcheck --install-missing --heapallindexed postgres >"$work/amcheck" 2>&1 ||
        fail "$1: pg_amcheck: $(head -n 5 "$work/amcheck")"
}

new_data() { # DIR
    mkdir -m 700 "$1/postgres" || die "no directory in $1"
    chown postgres "$1/postgres" 2>/dev/null # without root it is that user's already
    "${by[@]}" "$programs/initdb" -D "$1/postgres" --no-sync --data-checksums --auth trust --encoding UTF8 \
        --no-locale >"$work/initdb" 2>&1 || die "initdb in $1: $(tail -n 5 "$work/initdb")"
    start_server "$1/postgres"
    psql -qc "CREATE TABLE rows (client int, number int, PRIMARY KEY (client, number))" || fail "CREATE TABLE"
    pgbench -i -q >"$work/bench" 2>&1 || fail "pgbench -i in $1: $(tail -n 5 "$work/bench")"
}

bench() { # DIR
    local made there
    pgbench -n -c 4 -j 2 -T $seconds >"$work/bench" 2>&1 || fail "pgbench in $1: $(tail -n 5 "$work/bench")"
    made=$(sed -n 's/.*actually processed: //p' "$work/bench")
    there=$(psql -qAtc "SELECT count(*) FROM pgbench_history")
    [ "$there" = "$made" ] || fail "$1: $there transactions are there, $made were made"
}

killed_server() { # DIR
    start_clients
    kill_server
    start_server "$1/postgres"
    check_rows "$1, a killed server"
}

killed_mount() { # NAME
    start_clients
    kill_mount "$1"
    kill_server
    "mount_$1"
    start_server "$work/$1/postgres"
    check_rows "$1, a killed mount"
}

check_pages() { # DIR: of a server that was stopped
    "${by[@]}" "$programs/pg_checksums" --check -D "$1/postgres" >"$work/checksums" 2>&1 ||
        fail "$1: $(tail -n 5 "$work/checksums")"
}

if ! on_mounts; then
    new_data "$given"
    bench "$given"
    killed_server "$given"
    stop_server
    check_pages "$given"
    exit
fi
mount_alone
new_data "$work/alone"
bench "$work/alone"
killed_server "$work/alone"
killed_mount alone
stop_server
check_pages "$work/alone"

# The data moves to another mount.
mount_client
cp -a "$work/alone/postgres" "$work/client/postgres" || fail "cp -a of the data: status $?"
start_server "$work/client/postgres"
killed_mount client
stop_server
check_pages "$work/client"
true
