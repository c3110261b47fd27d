#!/usr/bin/env bash
# Another user, who can write in root's state directory or above its data, cannot make root read, change or delete other
# files: not through the loss spool, the notes of disks and ports, a data directory or a mirror's state file.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
other=12345 state=$XDG_STATE_HOME/toystore
mkdir -p "$state" "$work/victim" "$work/theirs" "$work/disk"
[ "$(awk '{sum += $3} END {print sum}' /proc/self/uid_map)" != 1 ] || skip "only root has other users"
chown $other "$state" "$work/theirs" || die "chown"
plant() { ln -sn "$1" "$2" && chown -h $other "$2"; }
victim_state() { find "$work/victim" -printf '%P %y %s %m\n' | sort; }
spared() { [ "$(victim_state)" = "$before" ] || fail "$1 changed another directory: $(victim_state)"; }
# refuses PATTERN COMMAND...
refuses() {
    timeout 20 "${@:2}" >"$work/out" 2>&1 && fail "${*:2} succeeds"
    grep -q -- "$1" "$work/out" || fail "${*:2} says: $(cat "$work/out")"
}
mount -t tmpfs none /run

start_cluster 1
cluster=$(ts 1 status --json | sed -nE 's/.*"cluster": *"([0-9a-f]+)".*/\1/p' | head -n 1)
mkdir "$work/victim/$cluster"
echo precious | tee "$work/victim/file" >"$work/victim/$cluster/file"
: >"$work/victim/empty"
before=$(victim_state)

# ---- the loss spool ----
take_spool() {
    ts 1 losses >/dev/null || fail "$1: losses fails"
    ts 1 status >/dev/null 2>&1
    spared "$1"
}
plant "$work/victim" "$state/.losses"
take_spool "a link at .losses"
rm "$state/.losses" && install -d -o $other "$state/.losses" && plant "$work/victim" "$state/.losses/$cluster"
take_spool "a link at the cluster's spool"
rm "$state/.losses/$cluster" && mkdir "$state/.losses/$cluster" && echo precious >"$state/.losses/$cluster/file"
take_spool "a directory of root in another user's .losses"
[ -e "$state/.losses/$cluster/file" ] || fail "root deletes files below another user's .losses"

# A mount then keeps its losses in /run, and a command delivers them.
rm -r "${state:?}/.losses" && plant "$work/victim" "$state/.losses"
rm -rf "${state:?}/ports" && plant "$work/victim" "$state/ports"
start_mount m --host 127.0.0.9 --seed "$(host 1)" -o timeout=2
spared "the note of a mount's ports"
mkfifo "$work/hold"
python3 -c 'import os, sys; os.write(os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT), b"x"); open(sys.argv[2]).read()' \
    "$work/m/unsaved" "$work/hold" 2>/dev/null &
pid_of[writer]=$!
wait_for 10 test -s "$work/m/unsaved" || die "nothing is written"
stop_node 1
stop_node m
spared "writing the spool"
[ -n "$(find /run/toystore/.losses -type f)" ] || fail "the loss is not kept in /run"
start_node 1
wait_for 30 lists_loss 1 unsaved || fail "the loss is not delivered"

# ---- the note of a mounted disk ----
mount -t tmpfs -o mode=755 none "$work/disk"
rm -rf "${state:?}/mounted" && plant "$work/victim" "$state/mounted"
start_node 2 --data "$work/disk/d2"
wait_for 30 settled 2 2 || die "node 2 does not join"
spared "the note of a mounted disk"
grep "another user" "$work/n2.log" && fail "a warning about a directory that only root can change"

# ---- data directories ----
plant "$work/victim/$cluster" "$work/theirs/link"
refuses "--data .*symbolic link of another user" toystored --host "$(host 3)" --data "$work/theirs/link/d"
refuses "--disk .*symbolic link of another user" toystored --host "$(host 3)" --data "$work/d3" --disk "$work/theirs/link"
spared "a data directory"
# A link to the user's own directory gives the user nothing new.
install -d -o $other "$work/theirs/own" && plant own "$work/theirs/to_own"
start_node 4 --data "$work/theirs/to_own/d4"
wait_for 30 settled 4 3 || fail "root does not run on another user's directory"
grep -q "another user can replace this directory" "$work/n4.log" || fail "no warning about another user's directory"

# ---- the default data directory of a mount ----
mount -t tmpfs -o mode=755 none /var/lib
install -d -m 1770 -g $other /var/lib/toystore
mkdir "$work/own"
default=${work#/}/own && default=${default//-/\\x2d} && default=/var/lib/toystore/${default//\//-}
install -d -o $other "$default"
refuses "another user controls" mount.toystore "$work/own" -f --host 127.0.0.10
[ -z "$(ls -A "$default")" ] || fail "a mount of root keeps its data in another user's directory"
rmdir "$default" && plant "$work/victim" "$default"
refuses "symbolic link of another user" mount.toystore "$work/own" -f --host 127.0.0.10
spared "the default data directory"
rm "$default"
start_mount own --host 127.0.0.10
[ -e "$default/CLUSTER" ] || fail "the default data directory is not $default"

# ---- the state file of a mirror ----
ts 1 put docs/a one || die "put"
mirror=(toystore --node "$(host 1)" mirror docs --state)
refuses "symbolic link of another user" "${mirror[@]}" "$work/theirs/link/state" -- true
ln "$work/victim/empty" "$work/theirs/state"
refuses "has another name" "${mirror[@]}" "$work/theirs/state" -- true
install -o $other /dev/null /var/lib/toystore/docs.mirror
refuses "belongs to another user" "${mirror[@]}" /var/lib/toystore/docs.mirror -- true
spared "a mirror"
