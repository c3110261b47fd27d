#!/usr/bin/env bash
# sqlite.sh [DIR]: SQLite in each of its journal modes, with several writers at once, as root and as
# an ordinary user: a row that was committed is there, also after a writer, or the mount, was killed.
# Two mounts share a database, but for WAL, which is refused to the second.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/programs.sh"
cp "$(dirname "$0")/sqlite_load.py" "$work/load.py" # where every user can read it
rows=20
[ -z "${TOYSTORE_LONG:-}" ] || rows=2500
databases=0

# new_database USER DIR JOURNAL: $database, and $notes for its writers.
new_database() {
    local name=$1-$3-$((++databases))
    database=$2/$name/db notes=$work/notes/$name writers=()
    mkdir -p "$2/$name" "$notes" && chmod 777 "$2/$name" "$notes"
    become "$1"
    load=("${by[@]}" python3 "$work/load.py")
    "${load[@]}" create "$database" "$3" || fail "$database cannot be made"
}

start_writers() { # JOURNAL ROWS COUNT
    local i
    for ((i = 0; i < $3; i++)); do
        "${load[@]}" write "$database" "$1" "w$i" "$2" "$notes/w$i" 2>"$notes/.w$i" &
        writers+=($!)
    done
}

check() { # WHAT
    local wrong
    wrong=$("${load[@]}" check "$database" "$notes"/*) || fail "$1: $wrong"
}

# Several writers to their end; one of them killed, and the others go on.
several() { # USER DIR JOURNAL
    local i
    new_database "$@"
    start_writers "$3" "$rows" 4
    for i in "${!writers[@]}"; do
        wait "${writers[i]}" || fail "$3 as $1 in $2: $(tail -n 1 "$notes/.w$i")"
    done
    check "$3 as $1 in $2"
}

committed() { # ROWS: by each writer
    local i
    for i in "${!writers[@]}"; do
        [ "$(wc -l 2>/dev/null <"$notes/w$i" || echo 0)" -ge "$1" ] || return 1
    done
}

killed_writer() { # USER DIR JOURNAL
    new_database "$@"
    start_writers "$3" 1000000 3
    wait_for 60 committed 10 || fail "$3 as $1 in $2: $(tail -qn 1 "$notes"/.w*)"
    kill -9 "${writers[0]}"
    wait "${writers[0]}" 2>/dev/null
    local before
    before=$(cat "$notes"/w[12] | wc -l)
    more() { [ "$(cat "$notes"/w[12] | wc -l)" -ge $((before + 10)) ]; }
    wait_for 60 more || fail "$3 as $1 in $2: after a writer was killed: $(tail -qn 1 "$notes"/.w*)"
    kill -9 "${writers[@]:1}"
    wait "${writers[@]:1}" 2>/dev/null
    check "$3 as $1 in $2 after its writers were killed"
}

killed_mount() { # NAME JOURNAL
    new_database root "$work/$1" "$2"
    start_writers "$2" 1000000 3
    wait_for 60 committed 10 || fail "$2 on $1: $(tail -qn 1 "$notes"/.w*)"
    kill_mount "$1"
    wait "${writers[@]}" 2>/dev/null # they are told errors
    "mount_$1"
    check "$2 on $1 after the mount was killed"
}

# Writers on two mounts.
two_mounts() { # JOURNAL
    local before
    new_database root "$work/client" "$1"
    start_writers "$1" "$rows" 2
    database=$work/second/${database#"$work/client/"}
    for i in 2 3; do
        "${load[@]}" write "$database" "$1" "w$i" "$rows" "$notes/w$i" 2>"$notes/.w$i" &
        writers+=($!)
    done
    for i in "${!writers[@]}"; do
        wait "${writers[i]}" || fail "$1 on two mounts: $(tail -n 1 "$notes/.w$i")"
    done
    check "$1 on two mounts"
}

wal_is_for_one_mount() {
    python3 - "$work/client/wal" "$work/second/wal" <<'EOF' || fail "WAL on two mounts"
import sqlite3
import sys
first = sqlite3.connect(sys.argv[1])
first.execute("PRAGMA journal_mode=wal")
first.execute("CREATE TABLE t (a)")
second = sqlite3.connect(sys.argv[2], timeout=0.1)
try:
    second.execute("SELECT * FROM t")
    sys.exit("two mounts share the memory of a write-ahead log")
except sqlite3.OperationalError as error:
    if str(error) not in ("locking protocol", "database is locked"):
        sys.exit(f"the second mount is told: {error}")
first.execute("INSERT INTO t VALUES (1)")
first.commit()
first.close()
if second.execute("SELECT * FROM t").fetchall() != [(1,)]:
    sys.exit("the second mount does not see what the first one wrote")
EOF
}

if ! on_mounts; then
    for journal in wal delete truncate persist; do
        several root "$given" $journal
        several 1234 "$given" $journal
        killed_writer root "$given" $journal
    done
    exit
fi
mount_alone
mount_client
start_mount second --seed "$(host 2)" --host "$(host 22)"
for journal in wal delete truncate persist; do
    several root "$work/alone" $journal
    several 1234 "$work/client" $journal
done
for journal in delete truncate persist; do
    two_mounts $journal
done
wal_is_for_one_mount
killed_writer 1234 "$work/alone" wal
killed_writer root "$work/client" delete
for journal in wal delete ${TOYSTORE_LONG:+truncate persist}; do
    killed_mount alone "$journal"
    killed_mount client "$journal"
done
true
