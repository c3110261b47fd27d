#!/usr/bin/env bash
# Locks hold between mounts: flock(2), fcntl(2) ranges, locks of open files, waiting, closing, and what
# becomes of them when a mount dies. locks=local leaves them to the kernel, locks=none refuses them.
. "$(dirname "$0")/../lib.sh"
fast=(--probe-interval 100)
start_cluster 3 "${fast[@]}"
start_mount a --seed "$(host 1)" --host 127.0.0.21 "${fast[@]}"
start_mount b --seed "$(host 2)" --host 127.0.0.22 "${fast[@]}"
start_mount own --seed "$(host 1)" --host 127.0.0.23 -o locks=local
start_mount refused --seed "$(host 1)" --host 127.0.0.24 -o locks=none
locks=$(dirname "$0")/locks.py

python3 "$locks" "$work/a" "$work/b" || fail "two mounts"
python3 "$locks" "$work/b" "$work/b" || fail "one mount"

# The same as the kernel's own, whatever some processes do: in a mount that is alone, in one that has to
# ask since another one has locked bytes of the same files, and in two.
compare_locks() { # STEPS NAME MOUNT...
    local steps=$1 name=$2 mount at=()
    shift 2
    mkdir "$work/plain.$name"
    for mount in "$@"; do
        mkdir -p "$work/$mount/$name"
        at+=("$work/$mount/$name")
    done
    timeout 60 python3 "$(dirname "$0")/lock_compare.py" 1 "$steps" "$work/plain.$name" "${at[@]}" ||
        fail "locks differ: $name"
}
compare_locks 600 alone a
mkdir "$work/b/shared"
exec {first}>"$work/b/shared/file0" {second}>"$work/b/shared/file1"
python3 -c "import fcntl, struct
F_OFD_SETLK = 37 # it stays when this process ends
for file in $first, $second:
    fcntl.fcntl(file, F_OFD_SETLK, struct.pack('hhqqi4x', fcntl.F_WRLCK, 0, 99, 0, 0))" ||
    fail "no lock of an open file"
compare_locks 200 shared a
exec {first}>&- {second}>&-
compare_locks 200 both a b

# Two mounts that make a file at the same moment lock the same one.
for i in {1..20}; do
    both=()
    for mount in a b; do
        flock "$work/$mount/new.$i" sh -c "mkdir '$work/$mount/inside.$i' && sleep 0.01 &&
            rmdir '$work/$mount/inside.$i'" &
        both+=($!)
    done
    for inside in "${both[@]}"; do
        wait "$inside" || fail "new file $i: both are inside"
    done
done

# Nor does such a file change its number while it is open: SQLite would take it for another one.
both=()
for mount in a b; do
    python3 - "$work/$mount" <<'EOF' &
import os, sys, time
for i in range(20):
    time.sleep(0.1 - time.time() % 0.1)
    path = f"{sys.argv[1]}/same{int(time.time() * 10)}"
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    numbers = {os.fstat(fd).st_ino}
    os.write(fd, b"x")
    os.fsync(fd)
    numbers |= {os.fstat(fd).st_ino, os.stat(path).st_ino}
    if len(numbers) > 1:
        sys.exit(f"{path}: {numbers}")
EOF
    both+=($!)
done
for made in "${both[@]}"; do
    wait "$made" || fail "an open file has changed its number"
done

# A counter, raised by processes of both mounts.
raise() { # MOUNT TIMES
    local i
    for ((i = 0; i < $2; i++)); do
        flock "$work/$1/counter.lock" sh -c \
            "read -r n <'$work/$1/counter'; echo \$((n + 1)) >'$work/$1/counter'" || return
    done
}
echo 0 >"$work/a/counter"
raisers=()
for mount in a a b b; do
    raise $mount 50 &
    raisers+=($!)
done
wait "${raisers[@]}" || fail "a lock was refused"
[ "$(cat "$work/b/counter")" = 200 ] || fail "the counter is $(cat "$work/b/counter"), not 200"

# What a mount has locked when it dies is free some time after: 60 probe intervals, and its death.
# tests/scenario/test_retire.c checks that time.
flock "$work/a/left" sleep 1000 &
pid_of[holder]=$!
taken() { ! flock -n "$work/b/left" true; }
wait_for 10 taken || fail "the lock is not taken"
kill -9 "${pid_of[a]}"
flock -n "$work/b/left" true && fail "the lock of a mount that has just died is free at once"
flock -w 30 "$work/b/left" true || fail "the lock of a dead mount is never free"

flock -n "$work/own/file" true || fail "locks=local refuses a lock"
exec 9<"$work/own/file"
flock -n 9 || fail "locks=local refuses a lock"
flock -n "$work/own/file" true && fail "a lock is granted twice in one mount"
flock -n "$work/b/file" true || fail "locks=local locks other mounts"
flock -n "$work/refused/file" true 2>"$work/refusal" && fail "locks=none grants a lock"
grep -q "No locks available" "$work/refusal" || fail "the refusal says: $(cat "$work/refusal")"
true
