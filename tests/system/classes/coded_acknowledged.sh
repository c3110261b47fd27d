#!/usr/bin/env bash
# Coded files lose too many shards. Once that is acknowledged, status, backups and a mirror succeed, the copies stay,
# and a replacement that loses nothing more needs no --accept-loss.
# shellcheck source=tests/system/classes/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/../disk/bodies.sh"
skip_final_check "shards are destroyed on purpose"
far() { ts 9 "$@"; }
archives=100
mirror=(mirror archive --state "$work/state" -- toystore --node "$(host 9)" receive archive)
backup_says() { says 0 "$1" backup "$work/chain/$((++archives)).tar" archive --index "$work/index"; }
copies_succeed() {
    says 0 "uncopied: lost on the source" "${mirror[@]}"
    backup_says "uncopied: left out"
    says 0 "/copied: left out" backup "$work/full.tar"
}

start_cluster 4 "${options[@]}"
command toystored --data "$work/d9" --host "$(host 9)" --name far "${options[@]}" >>"$work/n9.log" 2>&1 &
pid_of[9]=$!
toystore config stripe 2 || die "no stripe"
wait_for 120 settled 1 4 || die "the stripe does not settle"
wait_for 60 settled 9 1 || die "the receiver does not come up"
toystore put archive/small text
says 0 "" class archive coded
random_file data $((4 * MIB))
put_data() { toystore put "archive/$1" <"$work/data" && has_cost archive 199 205; } # three copies would take 300 %
put_coded() { wait_for 30 put_data "$1" || die "$1 is not coded"; }
put_coded copied
mkdir "$work/chain"
wait_for 60 toystore "${mirror[@]}" || die "the first run of the mirror fails"
backup_says ""
put_coded uncopied
for node in 1 2 3; do bodies "$work/d$node"; done >"$work/doomed"
put_coded intact
wait_for 60 toystore status || die "the cluster is not well"

while read -r body; do damage_body "$body"; done <"$work/doomed"
toystore repair >/dev/null 2>&1 && fail "repair finds no loss"
wait_for 60 lists_loss 1 '^    archive/uncopied$' || die "the loss is not recorded"
wait_for 60 is_well_once_acknowledged 1 || die "status says: $(toystore status 2>&1)"
copies_succeed

# ---- the node with the last shards dies
kill_node 4
copies_succeed
start_node 5 "${options[@]}"
wait_for 30 toystore replace n4 n5 --force || die "the replacement says: $(toystore replace n4 n5 --force 2>&1)"
wait_for 60 toystore status || fail "after the replacement, status says: $(toystore status 2>&1) $(toystore losses)"
copies_succeed
holds data archive/intact
far restore "$work/chain" restored || fail "the chain is not restored"
for name in {archive,restored}/{copied,intact}; do far get "$name" | cmp - "$work/data" || fail "$name differs"; done
