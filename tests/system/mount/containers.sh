#!/usr/bin/env bash
# The recipe for shared volumes in containers.md: the host mounts the store, and each container gets a
# bind mount. Namespaces stand in for the container engine, and a second mount for another host.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
mkdir "$work/mnt" "$work/data" "$work/parent"
mount --bind "$work/mnt" "$work/mnt" && mount --make-shared "$work/mnt" || die "no shared mount"
start_mount mnt/toy --seed "$(host 1)"
start_mount other --seed "$(host 1)"
mkdir -p "$work/mnt/toy/volumes/app"

start_container() { # NAME MOUNT-ARGUMENTS...
    local name=$1
    shift
    # shellcheck disable=SC2016 # the inner shell expands it
    unshare --pid --fork --kill-child --net --mount --propagation slave --mount-proc \
        sh -c 'mount "$@" && exec sleep 600' sh "$@" &
    pid_of[$name]=$!
    wait_for 10 inside "$name" grep -q sleep /proc/1/comm || die "container $name does not start"
}
inside() { # NAME COMMAND...
    local init
    init=$(pgrep -P "${pid_of[$1]}") && nsenter --target "$init" --mount --pid --net "${@:2}"
}
# docker run --mount type=bind,src=/mnt/toy/volumes/app,dst=/data
start_container one --bind "$work/mnt/toy/volumes/app" "$work/data"
# docker run --mount type=bind,src=/mnt,dst=/mnt,bind-propagation=rslave
start_container two --rbind "$work/mnt" "$work/parent"
in_two=$work/parent/toy/volumes/app
elsewhere=$work/other/volumes/app

inside one sh -c "echo one >$work/data/file" || fail "a container cannot write"
[ "$(inside two cat "$in_two/file") $(cat "$elsewhere/file")" = "one one" ] || fail "others do not see the file"

identity=$(inside one python3 -c "import os; print(os.getxattr('$work/data/file', 'toystore.mount').decode())")
[[ $identity == *"\"ino\": $(stat -c %i "$elsewhere/file")}" ]] || fail "toystore.mount has another inode: $identity"
ts 1 status --json | grep -qF "$(grep -o '"cluster": "[0-9a-f]*"' <<<"$identity" || echo none at all)" ||
    fail "toystore.mount names another cluster: $identity"

inside one flock "$work/data/file" sh -c "touch $work/locked; until [ -e $work/unlock ]; do sleep 0.05; done" &
holder=$!
wait_for 10 test -e "$work/locked" || die "the container gets no lock"
inside two flock -n "$in_two/file" true && fail "two containers have one lock"
flock -n "$elsewhere/file" true && fail "a container and another host have one lock"
touch "$work/unlock"
wait $holder

inside one python3 -c "$(cat "$(dirname "$0")/watch.py")" "$work/data" plain >"$work/heard" &
wait_for 20 grep -q ready "$work/heard" || die "the watcher does not start"
echo text >"$elsewhere/last"
wait_for 20 grep -qx last "$work/heard" || fail "a container is not notified of another host's file"

# After a crash of the mount process, only the container that has bound the parent goes on.
kill_node mnt/toy
is_dead() { ! answers "$work/mnt/toy"; }
wait_for 10 is_dead || die "the mount outlives its process"
start_mount mnt/toy --seed "$(host 1)"
[ "$(inside two cat "$in_two/file")" = one ] || fail "the new mount does not reach the container"
inside one cat "$work/data/file" 2>&1 | grep -q "not connected" || fail "a dead bind mount does not say so"
exit 0
