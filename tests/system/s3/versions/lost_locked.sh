#!/bin/bash
# The data of locked versions is lost. Once that is acknowledged, backups, mirrors and status succeed.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$here/../../disk/bodies.sh"
export WORK=$work PYTHONPATH=$PYTHONPATH:$here/../object
skip_final_check "versions are destroyed on purpose"
step() { python3 "$here/lost_locked.py" "$@" || die "$1"; }

start_s3_cluster 1 --partitions 16
toystored --data "$work/d2" --host "$(host 2)" --name far --probe-interval 200 --partitions 16 \
    >>"$work/n2.log" 2>&1 &
pid_of[2]=$!
wait_for 60 settled 2 1 || die "the receiver does not come up"

step copy_one_and_add_one
bodies "$work/d1" | while read -r body; do damage_body "$body"; done
step the_loss_ends

# Only a check finds a chunk of which not even a head is left.
step add_one
step add_one
python3 "$here/../../check/forge.py" "$(host 1)" version versions || die "cannot delete the chunks"
step a_check_finds_the_loss

# A long list of versions has chunks of its own.
bodies "$work/d1" | awk '{print $5}' >"$work/earlier"
step copy_a_long_list
bodies "$work/d1" | grep -vFf "$work/earlier" | while read -r body; do damage_body "$body"; done
step the_loss_of_the_list_ends
