#!/usr/bin/env bash
# While a member is too old for the index in name order, S3 listings read and sort whole directories.
# After its upgrade they use the index, which then has the names from before.
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"

start() { start_s3_node "$1" --http "$(host "$1"):8001" "${@:2}"; }
older=$BUILD/tests/system/toystored_previous

TOYSTORED=$older start 1
wait_for 20 settled 1 1 || die "node 1 does not come up"
start 2
start 3
for i in 1 2 3; do wait_for 60 settled $i 3 || die "node $i is not in the layout of 3"; done
use_new_key admin
start_mount toy --seed "$(host 2)"
addresses=("$(s3_address 1)" "$(s3_address 2)" "$(s3_address 3)")
! python3 "$here/scanned.py" "${addresses[1]}" || die "a listing uses the index beside an older member"
WITHOUT_INDEX=1 python3 "$here/listing.py" whole "$work/toy" "${addresses[@]}" || die "listings differ from the model"

kill_node 3
for i in 1 2; do wait_for 60 eval "ts $i members | grep -q 'n3.*dead'" || die "node 3 is not dead"; done
WITHOUT_INDEX=1 python3 "$here/listing.py" markers "$work/toy" "${addresses[@]:0:2}" ||
    fail "pages by marker with one node down"

echo "after the upgrade"
targets=(/tree '/large?marker=flat/1500')
for i in "${!targets[@]}"; do s3 2 GET "${targets[$i]}" >"$work/before$i" || die "no listing ${targets[$i]}"; done
start 3
wait_for 60 settled 3 3 || die "node 3 does not come back"
stop_node 1
start 1 --seed "$(host 2)"
wait_for 120 python3 "$here/scanned.py" "${addresses[@]}" 2>/dev/null || die "listings do not use the index"
for i in "${!targets[@]}"; do
    s3 2 GET "${targets[$i]}" | cmp - "$work/before$i" || fail "the index changes the listing ${targets[$i]}"
done
