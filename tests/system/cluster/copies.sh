#!/usr/bin/env bash
# `toystore config copies` changes how many copies there are, while clients write and a node dies:
# nothing that was acknowledged is lost, on the way up and down. The plan says what moves.
. "$(dirname "$0")/../lib.sh"

copies_of() { ts 1 stat "$1" --json | python3 -c 'import json, sys; print(sum(1 for r in json.load(sys.stdin)["replicas"] if r.get("versions")))'; }
have() { for key in keys/0 keys/9 keys/19; do [ "$(copies_of "$key")" = "$1" ] || return 1; done; }
config() { ts "$1" config "${@:2}" 2>"$work/said"; }

start_node 1 --partitions 64 --http 8001
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_node 2
start_node 3
for i in 1 2 3; do wait_for 30 settled "$i" 3 || die "node $i is not in the layout of three"; done
put_keys 1 keys 20
says_settings() { [ "$(config 1 | head -n 2)" = $'history on\ncopies 3' ]; }
wait_for 10 says_settings || fail "the settings: $(config 1)"
[ "$(ts 2 --json config copies)" = '{"copies": 3}' ] || fail "as JSON: $(ts 2 --json config copies)"

# More than there are members: it says so, and one of three may die all the same.
ts 2 ring --plan copies 5 >"$work/plan" || fail "no plan: $(cat "$work/plan")"
grep -q "3 storing members for 5 copies" "$work/plan" || fail "the plan: $(cat "$work/plan")"
config 2 copies 5 >"$work/out" || fail "config copies 5: $? $(cat "$work/said")"
grep -q "3 storing members for 5 copies: every key has 3 until more join" "$work/said" ||
    fail "with fewer members it says: $(cat "$work/said")"
kill_node 3
put_keys 2 few 3
[ "$(curl -s -o "$work/out" -w '%{http_code}' http://127.0.0.1:8001/.toystore/health)" = 200 ] ||
    fail "two of three are taken for ill: $(cat "$work/out")"
start_node 3
for word in 0 17 many -1; do
    config 1 copies -- "$word"
    [ $? = 2 ] || fail "copies $word: $(cat "$work/said")"
done
config 1 --no-wait && fail "--no-wait is taken where nothing is waited for"

# Two more join, and there are five: two may die.
start_node 4
start_node 5
for i in 1 2 3 4 5; do wait_for 60 settled "$i" 5 || die "node $i is not in the layout of five"; done
wait_for 30 have 5 || fail "$(copies_of keys/0) copies, not 5"
wait_for 30 ts 1 status --wait 0 || fail "five do not come to rest"

python3 "$(dirname "$0")/../lib/register_load.py" "$work/stop" 7 "$(host 1)" "$(host 2)" "$(host 4)" >"$work/load" 2>&1 &
load=$!
plan=$(ts 1 ring --plan copies 3 --json | json_number partitions_moving)
[ "$plan" = 64 ] || fail "the plan moves $plan partitions, not all 64"
config 4 copies 3 >/dev/null || fail "config copies 3: $? $(cat "$work/said")"
wait_for 30 have 3 || fail "$(copies_of keys/0) copies, not 3"
config 5 copies 5 --no-wait || fail "config copies 5: $? $(cat "$work/said")"
sleep 1 # it dies at any moment of the change
kill_node 5
wait_for 60 settled 1 5 || fail "five copies with one dead: $(ts 1 status)"
start_node 5
wait_for 60 have 5 || fail "$(copies_of keys/0) copies, not 5"
touch "$work/stop"
wait $load || fail "$(cat "$work/load")"
check_keys 4 keys 20

wait_for 30 ts 1 status --wait 0 || fail "five do not come to rest again"
kill_node 2
kill_node 3
check_keys 1 keys 20
put_keys 5 late 5

# With two of five down, three copies would leave some keys without a quorum.
both_down() { [ "$(ts 1 status --json | json_number members_absent)" = 2 ]; }
wait_for 30 both_down || die "the dead members are not noticed"
for copies in 1 2 3; do
    config 1 copies "$copies" --no-wait
    [ $? = 1 ] && grep -q "would lose their quorum" "$work/said" || fail "copies $copies: $(cat "$work/said")"
done
[ "$(config 1 copies)" = "copies 5" ] || fail "a refused change has taken effect"
