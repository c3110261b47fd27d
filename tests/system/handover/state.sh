#!/usr/bin/env bash
# All that programs hold in a mount survives a handover (state.py), in each kind of mount.
# shellcheck source=tests/system/handover/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 1 --http 8001
start_mount other --name other --seed "$(host 1)"
survives() { # NAME DIRECTORY_IN_OTHER [what else to check]
    python3 -B "$here/state.py" "$work/$1" "$work/other/$2" "$work" "${@:3}" || die "$1: status $?"
    install_executable "$REAL"
}

start_mount client --name client --seed "$(host 1)"
first=${pid_of[client]}
survives client "" snapshots
unset KEEP_STATE
[ "$(worker_of client)" != "$first" ] || fail "the first process still serves"
[ "$(ts 1 members | grep -c client)" = 1 ] || fail "the mount is not one member: $(ts 1 members)"
ts 1 status >"$work/status.log" || fail "status after handovers"
flags=$(findmnt --noheadings --output OPTIONS "$work/client")
"$REAL" none "$work/client" -o remount,restart,noexec,ro || fail "a handover with flags: status $?"
[ "$(findmnt --noheadings --output OPTIONS "$work/client")" = "$flags" ] || fail "a handover changes mount flags"
# Between two workers, another mount changes 30 files without waiting 2 s for the old worker's leases.
# The node's requests to the absent worker are refused: a few for other reasons, and a recall for each lease.
refusals="curl -sf http://127.0.0.1:8001/.toystore/metrics | sed -n 's/^toystore_rpc_refused_total //p'"
changes="for i in {1..30}; do echo new >>$work/other/leased/\$i & done; wait"
install_script "{ $refusals; $changes; $refusals; } >$work/refusals; exec \"\$REAL\" \"\$@\""
mkdir "$work/other/leased"
for i in {1..30}; do echo old >"$work/other/leased/$i"; done
recalls_nothing() {
    local before after
    cat "$work"/client/leased/* >/dev/null && hand_over client &&
        { read -r before && read -r after; } <"$work/refusals" &&
        echo "$((after - before)) requests were refused" && ((after - before < 15))
}
# On a busy machine, the return may time out, or a lease that was not returned may expire. The majority decides.
passed=0
for _ in 1 2 3 4 5; do ! recalls_nothing || passed=$((passed + 1)); done
((passed >= 3)) || fail "the old worker does not return its leases"
install_executable "$REAL"
unmount client

start_mount delegating --seed "$(host 1)" -o delegate,inode32
survives delegating ""
# A signal to the process that was started still ends the mount.
kill -TERM "${pid_of[delegating]}"
wait "${pid_of[delegating]}" || fail "after SIGTERM: status $?"
findmnt "$work/delegating" >/dev/null && fail "SIGTERM does not unmount"

mkdir "$work/other/part"
start_mount part --seed "$(host 1)" --root part -o export
survives part part
unmount part

# Relative paths, and a configuration that has changed since, in a mount that has gone to the background.
mkdir "$work/background"
echo "name = configured" >"$work/conf"
(cd "$work" && bin/mount.toystore background --seed "$(host 1)" --probe-interval 200 --config conf) || die "no mount"
echo "nonsense" >"$work/conf"
for _ in 1 2; do hand_over background || fail "in the background: status $?"; done
grep -q '"name": *"configured"' "$work/background/.toystore/status" || fail "the options have changed"
umount "$work/background"
unmount other
stop_node 1

start_mount storing --data "$work/data" --host "$(host 2)"
start_mount other --seed "$(host 2)"
survives storing ""
# The cluster's only node is away for longer than an unlock would wait. A request for a lock outlasts that.
install_script "touch $work/away; sleep 4; exec \"\$REAL\" \"\$@\""
exec 7>"$work/other/locked"
hand_over storing 7>&- &
wait_for 30 test -e "$work/away" || die "the handover does not begin"
flock 7 || fail "a lock fails while the only node is handed over"
wait $! || fail "a slow handover: status $?"
exec 7>&-
unmount other
unmount storing
