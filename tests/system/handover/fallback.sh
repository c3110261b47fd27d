#!/usr/bin/env bash
# A handover that cannot succeed leaves the old version serving, with its locks, and the command says why.
# shellcheck source=tests/system/handover/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 1
start_mount other --seed "$(host 1)"
# The node gives an abandoned lock away after 12 s: much earlier than the mount's own settings suggest.
cp "$REAL" "$work/bin/old"
install_executable "$work/bin/old"
start_mount m --seed "$(host 1)" --probe-interval 3000 -o timeout=600
hold_lock m lock
flock "$work/other/lock" touch "$work/stolen" &
pid_of['thief']=$!
# This repairs a fallback below. It starts here, because closing an inherited file of the mount would wait for the fallback.
(wait_for 300 grep -q "old version cannot be run.*trying again" "$work/m.log"; chmod +x "$work/bin/old") &
exec 7>"$work/m/open" 8<>"$work/m/unlinked"
echo kept >&8
rm "$work/m/unlinked"

install_executable "$work/missing"
refused m "cannot be run: No such file"
install_executable /bin/false
refused m "exited with status 1; if it is of a release without handovers"
install_executable /bin/true
refused m "exited with status 0"
install_executable "$REAL"
chmod -x "$work/bin/old"
refused m "no fallback, because the old executable cannot be run"
chmod +x "$work/bin/old"
[ "$(worker_of m)" = "${pid_of[m]}" ] || fail "a failed check has replaced the process"

# The first attempt at the fallback fails too.
install_script "chmod -x $work/bin/old; exit 6"
refused m "exited with status 6"
install_script 'exit 7'
refused m "exited with status 7"
# shellcheck disable=SC2016
install_script 'kill -SEGV $$'
refused m "was killed by signal 11"
install_script 'sleep 600'
refused m "was not ready after"
# with_state FILTER: the worker gets a copy of the state that has passed through this command.
with_state() {
    install_script "$1 </proc/self/fd/\${TOYSTORE_HANDOVER##* } >$work/state; exec 60<$work/state
        TOYSTORE_HANDOVER=\"\${TOYSTORE_HANDOVER% *} 60\" exec \"\$REAL\" \"\$@\""
}
with_state "head -c -1"
refused m "state: it is corrupt"
with_state "sed '2s/^./X/'"
refused m "does not know the format"

install_executable "$REAL"
hand_over m || fail "a handover after all these: status $?"
[ ! -e "$work/stolen" ] || fail "another mount got the lock"
echo late >&7 || fail "an open file is lost"
[ "$(cat /dev/fd/8)" = kept ] || fail "an unlinked file is lost"
exec 7>&- 8>&-
kill "${pid_of[holder]}"
wait_for 30 test -e "$work/stolen" || fail "the lock is never released"

if chmod 755 "$work" && setpriv --reuid 1 --regid 1 --clear-groups true 2>/dev/null; then
    exec 6<"$REAL"
    said=$(setpriv --reuid 1 --regid 1 --clear-groups /proc/self/fd/6 none "$work/m" -o remount,restart 2>&1)
    [[ $? = 32 && $said == *"only root and the mount's owner"* ]] || fail "another user: $said"
    exec 6<&-
fi
"$REAL" "$work/m" -o restart 2>&1 | grep -q "as -o remount,restart" || fail "-o restart alone is accepted"
"$REAL" none "$work" -o remount,restart 2>&1 | grep -q "no toystore is mounted" || fail "a plain directory"
unmount m

# Data that cannot be published stays with the old worker, which publishes it later.
start_mount brief --seed "$(host 1)" -o timeout=2
python3 -c 'import os, sys, time
file = os.open(sys.argv[1] + "/brief/pending", os.O_CREAT | os.O_EXCL | os.O_WRONLY)
open(sys.argv[1] + "/opened", "w").close()
while not os.path.exists(sys.argv[1] + "/stopped"): time.sleep(0.01)
os.write(file, b"x" * 3000000)
open(sys.argv[1] + "/written", "w").close()
while os.path.exists(sys.argv[1] + "/stopped"): time.sleep(0.01)
os.close(file)' "$work" &
pid_of['writer']=$!
wait_for 20 test -e "$work/opened" || die "the writer does not start"
kill -STOP "${pid_of[1]}"
touch "$work/stopped"
wait_for 20 test -e "$work/written" || die "the write waits for the node"
refused brief "cannot publish the open file pending|timed out waiting for the publication"
kill -CONT "${pid_of[1]}"
wait_for 60 test -e "$work/brief/pending" || die "the mount does not recover"
rm "$work/stopped"
wait "${pid_of[writer]}" || fail "the writer's data is lost"
[ "$(stat -c %s "$work/other/pending")" = 3000000 ] || fail "the file is incomplete"

# The seed of the command line is gone for good.
start_node 2
wait_for 60 settled 2 2 || die "node 2 does not join"
ts 1 remove n1 >"$work/remove.log" 2>&1 || die "cannot remove node 1"
stop_node 1
hand_over other || fail "a handover without the first seed: status $?"

start_mount memory --store memory --host "$(host 5)"
refused memory "store memory"

# A storing mount still serves reads on a disk that another program has filled, but could not start there.
mkdir "$work/d-small"
mount -t tmpfs -o size=100m tmpfs "$work/d-small" || die "no small disk"
start_mount storing --data "$work/d-small/data" --host "$(host 6)"
echo kept >"$work/storing/file"
fallocate --length "$(df --output=avail --block-size 1 "$work/d-small" | tail -n 1)" "$work/d-small/filler" ||
    cat /dev/zero >"$work/d-small/filler"
refused storing "could not start again, because the disk of .* is full"
rm "$work/d-small/filler"
hand_over storing || fail "a handover after space was freed: status $?"
[ "$(<"$work/storing/file")" = kept ] || fail "a file of the storing mount is lost"
