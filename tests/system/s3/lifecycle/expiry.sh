#!/usr/bin/env bash
# Lifecycle rules on three nodes whose clocks all jump ten days ahead. Nothing expires until the time is
# confirmed, also not after a restart of all nodes; then exactly what the rules name.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../lib.sh"
here=$(realpath "$(dirname "$0")")
export WORK=$work
ahead=(env LD_PRELOAD="$BUILD/tests/system/libfaults.so" FAULTS_CLOCK="$work/clock"
    ASAN_OPTIONS=verify_asan_link_order=0)
late() { "${ahead[@]}" toystore --node "$(host 1)" "$@"; }
step() { python3 "$here/expiry.py" "$1" "$(cat "$work/clock")" "$(s3_address 1)" "$(s3_address 2)" || die "$1"; }
trusted_s() { late clock --json | json_number trusted_s; }
has_advanced() { [ "$(trusted_s)" -gt "$1" ]; }
warns() { late status 2>&1 | grep -q "toystore clock --confirm"; }
summaries() { ts 3 log | grep ' lifecycle  *expired .*[1-9] objects'; }
# shellcheck disable=SC2317 # called through in_mount
exchange() { python3 -c "import ctypes; assert ctypes.CDLL(None).renameat2(-100, b'$1', -100, b'$2', 2) == 0"; }
# in_mount COMMANDS: runs them in the bucket "versions". No key may be missing in between, or a run of
# the rules would store a delete marker for it.
in_mount() {
    start_mount m --seed "$(host 1)"
    (cd "$work/m/versions" && eval "$1") || die "$1"
    stop_node m
}

echo 0 >"$work/clock"
for i in 1 2 3 m; do
    # shellcheck disable=SC2034,SC2004 # an associative array, which start_node reads
    within[$i]=${ahead[*]}
done
start_s3_cluster 3 --partitions 16
ts 1 clock | grep -q "not in use" || fail "the clock runs before any bucket needs it"
step prepare
head -c 40000 /dev/zero | ts 1 put versions/mounted || die "put" # too large for an MD5 as its ETag
in_mount 'printf edited >quiet/k && ln back aside && ln back2 aside2'
for key in back back2; do s3 1 PUT "/versions/$key" || die "PUT"; done
ts 1 quota plain/old/limited 1G >/dev/null || die "quota"
ts 1 quota versions 1 >/dev/null || die "quota" # a full bucket needs its rules most
warns && fail "status warns before the jump"

# ---- all clocks jump, and all nodes restart
echo $((10 * 86400)) >"$work/clock"
warning_raised 1 clock_jumped
for i in 1 2 3; do stop_node "$i"; done
for i in 1 2 3; do start_s3_node "$i"; done
wait_for 60 settled 1 3 || die "the nodes do not come back"
wait_for 30 late clock >/dev/null || die "the clock cannot be read"
wait_for 60 has_advanced "$(trusted_s)" || die "the trusted time stands still"
[ "$(trusted_s)" -le "$(date +%s)" ] || fail "the trusted time has followed the jump"
warns || fail "status does not warn after the restart"
step untouched

# ---- old files arrive, and the time is confirmed. The versions that they replace must stay.
in_mount 'exchange staged moved && mv aside back && mv aside2 back2'
step replace_returned
mkdir -p "$work/tree/old" && touch -d 2001-01-01 "$work/tree/old/copied"
tar -C "$work/tree" -cf - old/copied | late restore - plain || die "restore"
ts 1 clock --confirm 2>&1 | grep -q "not confirmed" || fail "one clock alone confirms the time"
late clock --confirm >/dev/null || die "clock --confirm"
warns && fail "status still warns"
warning_ended 1 clock_jumped
wait_for 90 summaries >/dev/null || die "the log has no summary: $(ts 3 log)"
step expired
summaries >"$work/summary"
grep -qE ' node n[123] +lifecycle +expired (\(with an interruption\) at least )?9 objects, 6 old versions, 2 delete markers and 1 upload in 3 buckets; kept 2 locked versions$' \
    "$work/summary" || fail "the summary is: $(cat "$work/summary")"
[ "$(wc -l <"$work/summary")" = 1 ] || fail "one day has several summaries"
ts 3 log | grep -q "confirmed the time" || fail "the confirmation is not in the log"
