#!/usr/bin/env bash
# Whole directories are renamed to and fro by processes of two mounts, while others make files in them,
# one node is killed now and then, and one of the mounts, too: nothing is lost, nothing is at two places,
# and both mounts see the same tree.
. "$(dirname "$0")/../lib.sh"
seconds=8 directories=12 files=50
[ -z "${TOYSTORE_LONG:-}" ] || seconds=300 directories=8 files=10000
load() { python3 "$(dirname "$0")/tree_load.py" "$@"; }
mount_b() { start_mount b --seed "$(host 2)" --seed "$(host 1)" --host 127.0.0.22 --probe-interval 100; }

start_cluster 3 --probe-interval 100
start_mount a --seed "$(host 1)" --seed "$(host 2)" --host 127.0.0.21 --probe-interval 100
mount_b

# A directory that another mount has removed is no place for new files.
mkdir "$work/a/gone"
(cd "$work/b/gone" && rmdir "$work/a/gone" && sleep 0.2 && ! touch file 2>/dev/null) ||
    fail "a file is made in a directory that is gone"
[ ! -e "$work/a/gone" ] || fail "a directory that was removed is back"

# The first one that is renamed waits for the word of every member, and here one is killed soon.
rename() { python3 -c 'import os, sys; os.rename(*sys.argv[1:])' "$@"; }
mkdir "$work/a/first" && rename "$work/a/first" "$work/a/second" || fail "a directory is not renamed"

mkdir "$work/a/tree"
load make "$work/a/tree" $directories $files || die "the tree is not made"

jobs=()
for i in 1 2 3 4; do
    for mount in a b; do
        load move "$work/$mount/tree" $i$mount $seconds &
        jobs+=($!)
    done
    load write "$work/a/tree" $i $seconds "$work/notes$i" &
    jobs+=($!)
done
load write "$work/b/tree" 5 $seconds "$work/notes5" &
jobs+=($!)
for mount in a b; do
    load look "$work/$mount/tree" 6$mount $seconds &
    jobs+=($!)
done
for ((at = 0; at + 4 <= seconds; at += 4)); do
    sleep 2
    kill_node 3
    sleep 2
    start_node 3 --probe-interval 100
done
for job in "${jobs[@]}"; do
    wait "$job" || fail "a job ended with $?"
done

# Killed in the middle of a rename it leaves that to others.
load move "$work/b/tree" 99 60 2>/dev/null &
pid_of[mover]=$!
load move "$work/a/tree" 98 6 &
pid_of[other]=$!
sleep 1
kill -9 "${pid_of[b]}"
wait "${pid_of[b]}" "${pid_of[mover]}" 2>/dev/null
umount -l "$work/b"
mount_b
wait "${pid_of[other]}" || fail "the other mount cannot rename: $?"
unset "pid_of[mover]" "pid_of[other]"

for mount in a b; do
    load check "$work/$mount/tree" $files "$work"/notes* || fail "in mount $mount"
done
diff <(cd "$work/a/tree" && find . | sort) <(cd "$work/b/tree" && find . | sort) >"$work/differs" ||
    fail "the mounts see different trees: $(head -n 5 "$work/differs")"
true
