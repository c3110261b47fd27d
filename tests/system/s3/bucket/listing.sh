#!/usr/bin/env bash
# S3 listings of trees that a mount has made, compared with a model; and listings without a quorum.
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"

for i in 1 2 3; do
    start_s3_node $i --http "$(host $i):8001"
    [ $i != 1 ] || wait_for 20 settled 1 1 || die "node 1 does not come up"
done
for i in 1 2 3; do wait_for 60 settled $i 3 || die "node $i is not in the layout of 3"; done
use_new_key admin
start_mount toy --seed "$(host 1)"
addresses=("$(s3_address 1)" "$(s3_address 2)" "$(s3_address 3)")
wait_for 60 python3 "$here/scanned.py" "${addresses[@]}" || die "listings do not use the index"
python3 "$here/listing.py" whole "$work/toy" "${addresses[@]}" || die "listings differ from the model"

kill_node 3
s3 1 GET '/tree?prefix=inside/' | grep -q '<Key>inside/file</Key>' || fail "no listing with one node down"
wait_for 60 eval 'ts 1 members | grep -q "n3.*dead"' || die "node 3 is not dead"
wait_for 60 eval 'ts 2 members | grep -q "n3.*dead"' || die "node 3 is not dead"
python3 "$here/listing.py" markers "$work/toy" "${addresses[@]:0:2}" || fail "pages by marker with one node down"
admin=("$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY")
use_new_key limited --below tree/inside
python3 "$here/listing.py" limited "$work/toy" "${addresses[0]}" || fail "a key for one directory"

AWS_ACCESS_KEY_ID=${admin[0]} AWS_SECRET_ACCESS_KEY=${admin[1]}
targets=(/ /tree '/tree?list-type=2&prefix=inside/')
for i in "${!targets[@]}"; do s3 1 GET "${targets[$i]}" >"$work/whole$i"; done
kill_node 2

# While its lease lasts, the node may still give the whole listing. After that it must refuse.
is_refused() { # INDEX
    s3 1 GET "${targets[$1]}" >"$work/answer$1"
    grep -q ^503 "$work/answer$1" && return
    cmp -s "$work/answer$1" "$work/whole$1" || fail "listing $1 without a quorum: $(cat "$work/answer$1")"
    return 1
}
asking=()
for i in "${!targets[@]}"; do
    wait_for 60 is_refused "$i" &
    asking+=($!)
done
for i in "${!asking[@]}"; do
    wait "${asking[$i]}" || fail "listing $i is never refused without a quorum"
done
