#!/usr/bin/env bash
# No name of a lost file forges a warning or moves its remedy, and the suggested command deletes that
# file and no other. An acknowledged loss is not reported again for the snapshots of the file.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../disk/bodies.sh"
: "${work:?}"
lose() { # NAME
    local body
    bodies "$work/d1" | awk '{print $5}' >"$work/earlier"
    head -c 100000 /dev/urandom | ts 1 put -- "$1" || die "put"
    [ -z "${2:-}" ] || ts 1 snapshot "$2" >/dev/null || die "snapshot"
    body=$(bodies "$work/d1" | grep -vFf <(echo none; cat "$work/earlier"))
    damage_body "$body"
    ts 1 get -- "$1" >/dev/null 2>&1 && die "the file can be read"
    warning_raised 1 copies_damaged
    warning_raised 1 data_lost
}
remedy_has() { warning_field 1 "$1" remedy | grep -F -- "$2"; }

start_cluster 1 --partitions 16
ts 1 check >/dev/null 2>&1 || die "check" # so that no automatic one follows

# ---- a snapshot keeps the file ----
lose kept before
apply_remedy 1 copies_damaged rm
acknowledge_losses 1
warning_ended 1 data_lost
ts 1 check >/dev/null 2>&1 && fail "the check finds nothing lost in the snapshot"
warning_raised 1 check_findings
ts 1 losses || fail "the acknowledged loss is reported again"
remedy_has check_findings "release" >/dev/null || fail "the remedy does not mention snapshots"
ts 1 snapshot --release before >/dev/null || fail "release"
keep_no_snapshots "$(host 1)"
wait_for 60 ts 1 check || fail "the check still finds the file"
warning_ended 1 check_findings

# ---- names ----
long=$(printf 'x%.0s' {1..150})
ts 1 put "${long:0:100}" innocent || die "put"
for name in "Ann's notes; toystore rm x (1" $'two\ntoystore: lines\e[2J' $'caf\xe9' -rf "$long"; do
    lose "$name"
    remedy_has copies_damaged "restore it from a backup" | grep -q ^restore || fail "the remedy has moved"
    remedy_has data_lost "list the files" | grep -q ^list || fail "the remedy of the loss has moved"
    ts 1 status >/dev/null 2>"$work/said"
    [ "$(wc -l <"$work/said")" = 5 ] || fail "not a summary, three warnings and the tolerance: $(cat "$work/said")"
    apply_remedy 1 copies_damaged rm
    warning_ended 1 copies_damaged
    acknowledge_losses 1
done
[ "$(ts 1 ls)" = "${long:0:100}" ] || fail "these files are left: $(ts 1 ls)"

lose "$long/$long/$long"
remedy_has copies_damaged "toystore check lists" >/dev/null || fail "a path that does not fit is suggested"
ts 1 rm "$long/$long/$long"
warning_ended 1 copies_damaged

# ---- another file has taken the name that the record lists ----
head -c 100000 /dev/urandom | ts 1 put nameless || die "put"
python3 "$(dirname "$0")/../check/forge.py" "$(host 1)" name nameless || die "cannot remove the name"
ts 1 put nameless innocent || die "put"
bodies "$work/d1" | while read -r body; do damage_body "$body"; done
ts 1 repair >/dev/null 2>&1
has_no_name() { warning_field 1 copies_damaged line | grep "without a name.*lost+found\|toystore rm lost+found/"; }
wait_for 30 has_no_name || fail "the warning is: $(warning_field 1 copies_damaged line)"
exit 0
