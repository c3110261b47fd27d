#!/usr/bin/env bash
# The hold file in each of its places, and toystore upgrade. boot/rollback.sh rolls a real release back.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
previous=$BUILD/tests/system/toystored_previous

# shows NODE EXPRESSION: the Python expression holds for the keys of toystore upgrade --json.
shows() {
    ts "$1" upgrade --json | python3 -c '
import json, sys
report = json.load(sys.stdin)
holds = {member["name"]: member["hold"] for member in report["members"]}
blockers = {blocker["name"]: blocker["why"] for blocker in report["waits_for"]}
sys.exit(None if eval(sys.argv[1], {**report, "holds": holds, "blockers": blockers}) else str(report))' "$2"
}
comes_to_show() { wait_for 60 shows "$@" || die "toystore upgrade does not show: $2"; }
says() { # STATUS PATTERN COMMAND...
    local output
    output=$("${@:3}" 2>&1)
    [ $? = "$1" ] && grep -qE -- "$2" <<<"$output" || fail "${*:3} does not exit with $1 and say '$2': $output"
}
restart() { stop_node "$1" && start_node "$@"; }

TOYSTORED=$previous start_cluster 2 --partitions 16
mkdir "$work/etc"
: >"$work/etc/toystored.conf"
ts 1 put tree/file old
restart 1 --config "$work/etc/toystored.conf"
comes_to_show 1 'state == "automatic" and can_roll_back and blockers == {"n2": "runs an older release"}'

# The hold of a node that runs the older release counts, as after a rollback.
touch "$work/d2/hold-upgrade"
comes_to_show 1 "state == 'held' and holds == {'n1': '', 'n2': '$work/d2/hold-upgrade'}"
rm "$work/d2/hold-upgrade"
comes_to_show 1 'state == "automatic"'

# A running node notices the file, and takes a path that it cannot check for a hold.
mv "$work/etc" "$work/etc.away" && ln -s etc "$work/etc"
comes_to_show 1 'state == "held" and "assumed" in holds["n1"]'
rm "$work/etc" && mv "$work/etc.away" "$work/etc"
comes_to_show 1 'state == "automatic"'
touch "$work/etc/hold-upgrade"
comes_to_show 2 "state == 'held' and holds == {'n1': '$work/etc/hold-upgrade', 'n2': ''}"
says 1 'n2 runs an older release' ts 1 upgrade --finish

stop_node 2
says 3 '^n2 .*unknown +unknown' ts 1 upgrade
says 3 'Do not roll back' ts 1 upgrade
shows 1 'can_roll_back is None and holds["n2"] is None' || fail "a node that is down is not unknown"
says 1 'n2 does not answer' ts 1 upgrade --finish
start_node 2

# A mount that stores data joins with a hold in its empty data directory. The path of its --config leads through it.
mkdir "$work"/{d3,storing}
touch "$work/d3/hold-upgrade" "$work/storing/../conf"
start_mount storing --name n3 --host "$(host 3)" --seed "$(host 1)" --data "$work/d3" --config "$work/storing/../conf"
start_mount client --host "$(host 4)" --seed "$(host 1)"
wait_for 60 settled 1 3 || die "the mount does not join"
rm "$work/etc/hold-upgrade"
mount.toystore none "$work/storing" -o remount,restart || fail "the mount does not hand over"
comes_to_show 4 "state == 'held' and not blockers and holds['n1'] == '' and holds['n3'] == '$work/d3/hold-upgrade'"
warning_raised 2 upgrade_held
says 0 'n3 holds the upgrade' ts 2 status --wait 60
lacks_warning 2 upgrade_waits || fail "status takes the holder for an older release"
says 0 'toystore rm -r' ts 2 upgrade
says 3 'the upgrade is held; see toystore upgrade' ts 2 rm -r tree

apply_remedy 4 upgrade_held upgrade
for i in 1 2 3 4; do
    shows $i 'state == "complete" and active == newest and can_roll_back is False and not features' || fail "member $i"
done
warning_ended 2 upgrade_held
ts 2 rm -r --no-snapshot tree || fail "rm -r still waits"
says 0 'will hold the next upgrade' ts 1 upgrade --finish
[ "$(ts 1 log | grep -c 'finished the upgrade')" = 1 ] || fail "the log: $(ts 1 log)"
