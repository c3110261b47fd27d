#!/usr/bin/env bash
# The mount point: two commands give one mount, and a signal unmounts the right file system wherever it is now.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"
declare -A pid_of
mount -t tmpfs tmpfs /run
mounts_at() { awk -v point="$1" '$5 == point' /proc/self/mountinfo | wc -l; }
begin() { # NAME MOUNTPOINT OPTION...
    mount.toystore "$2" --seed "$(host 1)" --host "$(host 9)" "${@:3}" 2>"$work/$1.log" &
    pid_of[$1]=$!
}
one_mounts() { # CASE
    local name statuses=()
    for name in first second; do
        wait "${pid_of[$name]}"
        statuses+=($?)
    done
    [[ ${statuses[*]} =~ ^(0 32|32 0)$ ]] || fail "$1: the commands exit with ${statuses[*]}"
    grep -q "already mounted" "$work"/{first,second}.log || fail "$1: no command says that it is already mounted"
    [ "$(mounts_at "$work/m")" = 1 ] || die "$1: there are $(mounts_at "$work/m") mounts"
    umount "$work/m"
}

mkdir "$work/m"
ln -s m "$work/link"
begin first "$work/m" -o retry
wait_for 30 grep -q "waiting for a seed" "$work/first.log" || die "the first command does not wait"
begin second "$work/link" -o retry
wait_for 30 grep -q "waiting for" "$work/second.log" || die "the second command does not wait"
start_cluster 1 --partitions 32
one_mounts waiting

# Any user can lock the directory itself.
exec 5<"$work/m" && flock 5
begin first "$work/m" --rpc-port 4001 --gossip-port 4002
begin second "$work/m" --rpc-port 4001 --gossip-port 4002
one_mounts simultaneous
exec 5<&-
[ "$(stat -c %a /run/toystore/mount.lock)" = 600 ] || fail "other users can open the lock"

# ---- a parent is renamed, and a link leads from its old name to another file system ----
mount --mkdir -t tmpfs tmpfs "$work/other/m"
for variant in plain handover; do
    mkdir -p "$work/parent/m"
    mount.toystore "$work/parent/m" -f --seed "$(host 1)" --host "$(host 8)" 2>"$work/$variant.log" &
    pid_of[$variant]=$!
    wait_for 30 answers "$work/parent/m" || die "no mount"
    [ $variant = plain ] || mount.toystore none "$work/parent/m" -o remount,restart || die "no handover"
    mv "$work/parent" "$work/$variant" && ln -s other "$work/parent"
    stop_node $variant || fail "$variant: the mount ends with status $?"
    [ "$(mounts_at "$work/$variant/m")" = 0 ] || fail "$variant: a dead mount stays"
    [ "$(mounts_at "$work/other/m")" = 1 ] || die "$variant: another file system was unmounted"
    rm "$work/parent"
done
