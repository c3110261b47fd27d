#!/usr/bin/env bash
# compare.sh [NODES [COUNT [SEED [options of compare]]]]: random calls in a mount of so many nodes
# and in a plain directory beside it, which must behave alike. It says which calls show a difference.
# COUNT is the number of seeds of each job; with TOYSTORE_LONG, the jobs run for 30 minutes instead.
# Two jobs run at a time, in directories of their own. COMPARE_SECOND=1: the calls go to two mounts of the
# directory, and should be some more (--steps 90), since all files are synced at the end.
# COMPARE_OPTIONS has mount options for all mounts, such as delegate.
args=("$@")
# shellcheck disable=SC2034 # lib.sh reads it
real_clock=1 # the kernel gives the plain files their times
. "$(dirname "$0")/../lib.sh"
nodes=${args[0]:-1} budget=(--count "${args[1]:-250}") seed=${args[2]:-1}
jobs=${COMPARE_JOBS:-2}
options=(${COMPARE_OPTIONS:+-o "$COMPARE_OPTIONS"})
if [ -n "${TOYSTORE_LONG:-}" ]; then
    budget=(--seconds 1800) seed=${args[2]:-$((RANDOM * 32768 + RANDOM))000000}
fi
echo "seed $seed, $nodes nodes, ${budget[*]}"
if [ "$nodes" = 1 ]; then
    start_mount mount --data "$work/data" --host "$(host 1)" "${options[@]}"
else
    start_cluster "$nodes"
    start_mount mount --seed "$(host 1)" "${options[@]}"
fi
second=()
if [ -n "${COMPARE_SECOND:-}" ]; then
    start_mount second --seed "$(host 1)" "${options[@]}"
    second=("$work/second")
fi
# The plain directory is one of ext4, which knows all of the calls: tmpfs does not, and has other times
# after truncate. Reading a file changes its access time there, but not in a mount: noatime.
mkdir "$work/plain"
if [ "$(stat -f -c %T "$work")" = ext2/ext3 ]; then
    mount --bind "$work/plain" "$work/plain" && mount -o remount,bind,noatime "$work/plain" ||
        die "no plain directory without access times"
else
    truncate -s 8G "$work/disk" && mkfs.ext4 -q "$work/disk" &&
        mount -o loop,noatime "$work/disk" "$work/plain" || skip "there is no ext4 to compare with"
fi
chmod 755 "$work"

known=(--seeds "$(dirname "$0")/compare/seeds${COMPARE_SECOND:+_of_two}") # the first one runs them
for ((i = 0; i < jobs; i++)); do
    "$BUILD/tests/system/files/compare" "${known[@]}" --seed $((seed + i * 100000)) "${budget[@]}" \
        "${args[@]:3}" "$work/mount" "$work/plain" "${second[@]}" >"$work/out$i" 2>&1 &
    pid_of[job$i]=$! known=()
done
for ((i = 0; i < jobs; i++)); do
    wait "${pid_of[job$i]}" || fail "a mount of $nodes differs: status $?"
    unset "pid_of[job$i]"
    cat "$work/out$i"
done
