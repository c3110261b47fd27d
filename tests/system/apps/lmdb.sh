#!/usr/bin/env bash
# Processes that have a database of LMDB open share the memory of its lock file, which two mounts cannot:
# it is one mount's at a time. The second is told so at once, nothing is destroyed, and it gets the
# database when the first has closed it, or has died.
. "$(dirname "$0")/../lib.sh"
command -v mdb_load >/dev/null || die "mdb_load is not there: fs/packages"
fast=(--probe-interval 100)
start_cluster 3 "${fast[@]}"
start_mount a --seed "$(host 1)" --host 127.0.0.21 "${fast[@]}"
start_mount b --seed "$(host 2)" --host 127.0.0.22 "${fast[@]}" -o timeout=3600 # a timeout would give ENOLCK too
mkdir "$work/a/db"

put() { printf '%s\nvalue\n' "$2" | timeout 60 mdb_load -T "$work/$1/db" 2>&1; } # MOUNT KEY
read_from() { timeout 60 mdb_dump -p "$work/$1/db" 2>&1; }
keys() { read_from "$1" | grep -c "^ value"; }

# LMDB locks the first byte as long as a process has the database open.
is_open() { # MOUNT
    python3 - "$work/$1/db/lock.mdb" <<'END'
import fcntl, struct, sys
with open(sys.argv[1], "rb+") as file:
    lock = fcntl.fcntl(file, fcntl.F_GETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 1, 0))
sys.exit(struct.unpack("hhqqi4x", lock)[0] == fcntl.F_UNLCK)
END
}

# hold MOUNT KEY: a process there has the database open, until `holder` is closed.
hold() {
    mkfifo "$work/pairs.$2"
    mdb_load -T "$work/$1/db" <"$work/pairs.$2" &
    pid_of[holder]=$!
    exec {holder}>"$work/pairs.$2"
    printf '%s\nvalue\n' "$2" >&"$holder"
    wait_for 10 is_open "$1" || fail "it is not open"
}

is_refused() { # COMMAND...
    local told
    told=$("$@") && fail "two mounts have the database open: $*"
    [[ $told == *"No locks available"* ]] || fail "$*: $told"
}

for held in new old; do
    hold a "$held"
    is_refused put b refused
    is_refused read_from b
    read_from a >/dev/null || fail "another process of the same mount is refused"
    exec {holder}>&-
    wait "${pid_of[holder]}" || fail "the first mount cannot commit"
    put b "after.$held" || fail "it is not free when the first mount has closed it"
done
[ "$(keys a)" = 4 ] || fail "there are $(keys a) keys, not 4"

# Both use it all the time, and try again when they are refused.
use() { # MOUNT
    local i
    for i in {1..20}; do
        wait_for 60 put "$1" "$1.$i" || return
    done
}
use a &
users=($!)
use b &
users+=($!)
for user in "${users[@]}"; do
    wait "$user" || fail "one of two mounts never gets it"
done
[ "$(keys a)" = 44 ] || fail "there are $(keys a) keys, not 44"

hold a dies
kill -9 "${pid_of[a]}"
is_refused put b early
wait_for 30 put b last || fail "the database of a dead mount is never free"
[ "$(keys b)" = 45 ] || fail "there are $(keys b) keys, not 45"
