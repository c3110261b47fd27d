#!/usr/bin/env bash
# Status shows the ages of the last backup, of each mirror's cut and of the last check. A job that fails
# or is overdue is an advisory warning.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"
mirror() { ts 1 mirror photos --state "$work/$1.state" -- "${@:2}" 2>>"$work/mirror.log"; }
receive=(toystore --node "$(host 1)" receive copy)

echo 0 >"$work/clock"
FAULTS_CLOCK=$work/clock LD_PRELOAD=$BUILD/tests/system/libfaults.so start_node 1 --http "$(host 1):8001"
wait_for 30 settled 1 1 || die "no node"
ts 1 put photos/cat meow || die "cannot write"
comes_to_say 0 'all is well'
has_said '^last backup: none$'

# ---- a mirror that has never worked, and one that has stopped working ----
for _ in 1 2; do mirror site /no/such/receiver && fail "a mirror without a receiver succeeds"; done
says 0 'the mirror photos-.* has failed 2 times in a row on .*/no/such/receiver' --wait 600 ||
    fail "a mirror that has never worked is not shown"
has_said 'mirror photos-.* \(source\): no cut$'
has_said ', 1 advisory warning$'
come_to_agree "advisory 0 mirror_failing:" 1

mirror site "${receive[@]}" || die "the mirror fails"
comes_to_say 0 'all is well'
has_said 'mirror photos-.* \(source\): last cut [0-9] min ago$'
has_said 'mirror copy-.* \(receiver\): last cut [0-9] min ago$'

flock "$work/site.state" toystore --node "$(host 1)" mirror photos --state "$work/site.state" -- \
    "${receive[@]}" 2>/dev/null && fail "two runs at once"
says 0 'all is well' || fail "a run that gives way to another one counts as a failure"

mirror site false && fail "a mirror to false(1) succeeds"
mirror other toystore --node "$(host 1)" receive second || fail "the second mirror fails"
says 0 'the mirror photos-.* has failed on ' || fail "the success of one mirror hides the failure of another"
[ "$(grep -c '(source): last cut' "$work/said")" = 2 ] || fail "not two sources: $(cat "$work/said")"
mirror site "${receive[@]}" || fail "the mirror fails"

# ---- backups ----
ts 1 backup "$work/none/all.tar" 2>/dev/null && fail "a backup into no directory succeeds"
says 0 'the backup has failed on .*all.tar: No such file or directory' || fail "a failing backup is not shown"
ts 1 backup "$work/photos.tar" photos || fail "backup of a directory: $?"
come_to_agree "advisory 0 backup_failing:" 1
ts 1 backup "$work/all.tar" || fail "backup: $?"
ts 1 check >/dev/null 2>&1 || fail "check: $?"
comes_to_say 0 'all is well'
has_said '^last backup: [0-9] min ago$'
has_said '^last check: [0-9] min ago, no damage$'

# ---- jobs that no longer run ----
echo $((3 * 86400 + 60)) >"$work/clock"
comes_to_say 0 '^toystore: no backup of the whole store has succeeded in the last 2 days'
has_said '^last backup: 3 days ago$'
has_said '^toystore: the mirror photos-.* has no confirmed cut of the last 2 hours'
come_to_agree "advisory 0 backup_overdue: mirror_overdue:" 1

# ---- each expectation ends with the command that its warning names, and the others stay ----
for word in 0s 1 1y 9999w no-such-mirror=none backup=none; do
    ts 1 config mirror-interval "$word" 2>/dev/null && fail "mirror-interval $word is accepted"
done
ts 1 config backup-interval 1w || fail "a weekly interval"
warning_ended 1 backup_overdue
ts 1 config backup-interval 36h || fail "an interval in hours"
says 0 'no backup of the whole store has succeeded in the last 3 days' || fail "the interval is not used"
warning_raised 1 backup_overdue
apply_remedy 1 backup_overdue config
warning_ended 1 backup_overdue
for _ in 1 2 3 4; do # two mirrors, each with both sides here
    warning_raised 1 mirror_overdue
    apply_remedy 1 mirror_overdue config
done
warning_ended 1 mirror_overdue
comes_to_say 0 'all is well'
has_said '^last backup: 3 days ago \(no interval is set\)$'
ts 1 config | grep -Eq '^mirror-interval 1h(,[^=]*=none){4}$' || fail "the settings: $(ts 1 config)"
ts 1 log | grep -q 'set backup-interval to none' || fail "the change is not in the log"
ts 1 config backup-interval default || fail "the default interval"
warning_raised 1 backup_overdue

# ---- failed jobs that will not run again ----
echo 0 >"$work/clock"
ts 1 backup "$work/none/all.tar" 2>/dev/null && fail "a backup into no directory succeeds"
ts 1 mirror gone --state "$work/gone.state" -- "${receive[@]}" 2>/dev/null && fail "a mirror of nothing succeeds"
mirror third false && fail "a mirror to false(1) succeeds"
warning_raised 1 backup_failing
apply_remedy 1 backup_failing config
warning_ended 1 backup_failing
warning_raised 1 mirror_failing
for _ in 1 2; do lacks_warning 1 mirror_failing >/dev/null || apply_remedy 1 mirror_failing config; done
warning_ended 1 mirror_failing
exit 0
