#!/usr/bin/env bash
# A mount holds back the cluster's protocol version until its new worker serves, so that the old version can still
# take the mount back. The old version is this build, limited to protocol version 1.
# shellcheck source=tests/system/handover/common.sh
. "$(dirname "$0")/common.sh"
has_protocol() { [ "$(ts 1 status --json | json_number protocol)" = "$1" ]; }

# Runs the new worker, but keeps its message that it is ready from the supervisor for 5 s, and then kills it.
cat >"$work/never_serves.py" <<'END'
import os, socket, subprocess, sys, time
ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
state = int(os.environ["TOYSTORE_HANDOVER"].split()[2])
os.environ["TOYSTORE_HANDOVER"] = f"worker {theirs.fileno()} {state}"
worker = subprocess.Popen([os.environ["REAL"]] + sys.argv[1:], pass_fds=[theirs.fileno(), state])
assert ours.recv(100) == b"R"
time.sleep(5)
worker.kill()
worker.wait()
sys.exit(9)
END

for role in client storing; do
    options=()
    [ $role = client ] || options=(--data "$work/data" --host "$(host 2)")
    TOYSTORED=$BUILD/tests/system/toystored_old start_cluster 1
    install_executable "$BUILD/tests/system/mount_old"
    start_mount m --seed "$(host 1)" "${options[@]}"
    [ $role = client ] || wait_for 60 settled 1 2 || die "the mount does not get its share"
    stop_node 1
    start_node 1
    wait_for 60 ts 1 put before handover || die "the node does not return"
    wait_for 60 test -e "$work/m/before" || die "the mount does not reach the node"

    install_script "exec python3 $work/never_serves.py \"\$@\""
    refused m "exited with status 9"
    has_protocol 1 || fail "$role: the version has risen before the new worker served"
    [ "$(cat "$work/m/before")" = handover ] || fail "$role: the old version does not serve"

    if [ $role = client ]; then
        head -c 3M /dev/zero >"$work/m/large"
        exec 7<"$work/m/large"
        rm "$work/m/large"
        refused m "open but unlinked.*protocol version 6"
        exec 7<&-
    fi
    install_executable "$REAL"
    wait_for 30 hand_over m || fail "$role: no handover"
    wait_for 60 has_protocol 9 || fail "$role: the version does not rise after the handover"
    unmount m
    stop_node 1
    rm -r "$work/d1"
done
