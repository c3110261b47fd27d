#!/usr/bin/env bash
# A node that is in no cluster yet knows no protocol version. No command takes that for an older member: neither while
# the node waits, nor when it joins between the command's first and second request.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_member() { start_node "$1" --partitions 16 --expect 2 --seed "$(host 1)" --seed "$(host 2)"; }

start_member 1
wait_for 30 ts 1 members || die "node 1 does not answer"
while read -ra words; do
    said=$(ts 1 "${words[@]}" 2>&1 </dev/null)
    [[ $? = 3 && $said == *"this node is not in a cluster yet"* ]] || fail "${words[*]}: $said"
done <<END
snapshot first
snapshot --release first
history --forget file
history --acknowledge
config history on
config history off
config retention none
config history-limit 1G
config stripe 2
quota docs 1M
class docs copies
du --physical
diff first
log
key add several --below a --below b
END

# held_relay.py lets the Hello pass, and holds all later requests back until the cluster exists.
commands=("snapshot first" "config history-limit 1G" "--json log" "key add several --below a --below b")
python3 "$(dirname "$0")/held_relay.py" "$(host 9)" "$(host 1)" "$work/go" >"$work/relay" &
pid_of[relay]=$!
wait_for 30 grep -q listening "$work/relay" || die "no relay"
early=()
for i in "${!commands[@]}"; do
    # shellcheck disable=SC2086 # several words
    ts 9 ${commands[i]} >"$work/early$i" 2>&1 &
    early+=($!)
done
all_are_held() { [ "$(grep -c holding "$work/relay")" = ${#commands[@]} ]; }
wait_for 30 all_are_held || die "the commands do not connect"
start_member 2
wait_for 60 settled 1 2 || die "no cluster"
wait_for 30 ts 1 log || die "no log"
touch "$work/go"
for i in "${!commands[@]}"; do
    wait "${early[i]}" && ! grep -q older "$work/early$i" || fail "${commands[i]}: $(cat "$work/early$i")"
done
is_complete() { ts 2 --json log | grep '"complete": true.*took the snapshot first'; }
wait_for 30 is_complete || fail "the log of a new cluster is incomplete: $(ts 2 log 2>&1)"
