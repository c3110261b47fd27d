#!/usr/bin/env bash
# The previous release restores a chain in which this build has listed a lost file, and this build still names that file.
# shellcheck source=tests/system/upgrade/rollback_lib.sh
. "$(dirname "$0")/rollback_lib.sh"
cd "$work" || die "no scratch directory"

back_up() { ts 1 put small "$1" && ts 1 backup "chain/$1.tar" --index index || die "backup $1 exits with $?"; }

mkdir chain
start_cluster 1 --partitions 16 "${production_probes[@]}"
keep_no_snapshots "$(host 1)"
keep_old_protocol 1
head -c 100K /dev/urandom | ts 1 put large || die "put exits with $?"
stop_node 1
rm -r d1/packs/*

install_programs "$new"
start_cluster 1 --partitions 16 "${production_probes[@]}"
wait_for 60 lists_loss 1 large && wait_for 60 is_well_once_acknowledged 1 || die "the loss does not end"
back_up 1
back_up 2
ts 1 restore --check chain 2>&1 | grep -q '1.tar: lacks large' || fail "restore does not name the lost file"

install_programs "$old"
ts 1 rm small || die "rm exits with $?"
ts 1 restore chain || fail "restore exits with $?"
[ "$(ts 1 get small)" = 2 ] || fail "the last archive is not restored"
