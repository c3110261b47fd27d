#!/usr/bin/env bash
# A running cluster gets a secret, and then another one, while a mount and command lines go on working.
# Without it nobody gets in: no node, no mount, no command line; nor can who passes the bytes on read them.
# A client's certificate is for the client methods alone, and a thousand silent strangers slow nobody down.
. "$(dirname "$0")/../lib.sh"
client() { python3 "$(dirname "$0")/secret_client.py" "$@"; }
secret_file=$work/cli
secret_is() { # FILE LINE...: for its owner alone
    (umask 077 && printf '%s\n' "${@:2}" >"$work/$1.new") && mv "$work/$1.new" "$work/$1"
}
restart_all() { # FILE of the secret
    local i
    for i in 3 2 1; do
        stop_node $i || fail "node $i: status $?"
        start_node $i --seed "$(host $((i % 3 + 1)))" --secret-file "$work/$1"
        wait_for 30 settled $i 3 || die "node $i does not come back with $1"
        check_keys $i before 5
        ts $i put "with $1/$i" "$1" || fail "put at node $i with $1"
        [ "$(cat "$work/m/with $1/$i")" = "$1" ] || fail "the mount does not read what node $i has put"
        echo "$i" >"$work/m/note" || fail "the mount does not write with $1"
    done
}

one=$(toystore secret) two=$(toystore secret)
[ ${#one} -ge 32 ] && [ "$one" != "$two" ] || fail "these are no secrets: $one $two"
secret_is first "$one" open
secret_is cli "$one" "$two" open

# The first secret, in two steps.
start_cluster 3
chmod 755 "$work/d3"
start_mount m --seed "$(host 1)" --seed "$(host 2)" --secret-file "$work/first"
put_keys 1 before 5
restart_all first
[ "$(stat -c %a "$work/d3")" = 700 ] || fail "others can read the data of a node"
toystore --node "$(host 2)" get before/0 >/dev/null || fail "\`open\` keeps out who has no secret"
secret_is closed "$one"
secret_is cli "$one" "$two"
restart_all closed

# Nobody without it.
toystore --node "$(host 2)" get before/0 2>"$work/out" && fail "a stranger reads"
grep -q "has a secret: give its file with --secret-file" "$work/out" || fail "he is not told why: $(cat "$work/out")"
secret_is other "$two"
toystore --secret-file "$work/other" --node "$(host 2)" get before/0 2>"$work/out" && fail "another secret is as good"
grep -q "another secret" "$work/out" || fail "he is not told why: $(cat "$work/out")"
mkdir "$work/stranger"
for file in "" "$work/other"; do
    why="${file:+need a line in common}" why="${why:-give its file with --secret-file}"
    start_node 4 ${file:+--secret-file "$file"}
    wait_for 10 grep -q "has not the cluster's secret\|is refused" "$work/n1.log" || fail "a strange node is not refused"
    wait_for 10 grep -q "cannot join yet: refused by .*: .*$why" "$work/n4.log" || fail "a strange node does not say why it waits"
    kill_node 4
    mount.toystore "$work/stranger" -f --seed "$(host 1)" ${file:+--secret-file "$file"} >"$work/out" 2>&1 &&
        fail "a mount without the secret"
    grep -q "refused by .*: .*$why" "$work/out" || fail "a mount does not say why: $(cat "$work/out")"
done
ts 1 members --json | grep -q '"n4"' && fail "a node without the secret became a member"

# Who passes the bytes on.
client relay "$(host 1)" "$(host 20)" "$work/seen" &
pid_of[relay]=$!
wait_for 10 test -e "$work/seen" || fail "the relay does not listen"
toystore --secret-file "$work/cli" --node "$(host 20)" put known "PLAIN-WORDS" || fail "put by the relay"
[ -s "$work/seen" ] || fail "the relay has seen nothing"
grep -q "PLAIN-WORDS\|CoordinatePut" "$work/seen" && fail "the relay can read what is put"

# A client in another language.
toystore --secret-file "$work/closed" secret --client "$work/client" >/dev/null || fail "no client's certificate"
[ "$(stat -c %a "$work/client/client.key")" = 600 ] || fail "others can read the client's key"
client get "$(host 1)" "$work/client" known | grep -q PLAIN-WORDS || fail "a client cannot read"
client hello "$(host 1)" "$work/client" | grep -q "permits only Report and the Coordinate methods" || fail "a client says Hello"

# A thousand who say nothing. While they still come, they push out who is slow to greet.
client silent "$(host 1)" 1000 toystore --secret-file "$secret_file" --node "$(host 1)" get before/0 >/dev/null ||
    fail "silent strangers delay a get, or are not sent away"
check_keys 1 before 5

# Another secret: accepted everywhere, then used everywhere, then alone. The mount is restarted in between.
secret_is both "$one" "$two"
secret_is turned "$two" "$one"
restart_all both
umount "$work/m"
wait "${pid_of[m]}" || fail "the mount ended with $?"
start_mount m --seed "$(host 1)" --seed "$(host 2)" -o "secret-file=$work/turned"
restart_all turned
secret_is cli "$two"
restart_all other
secret_is cli "$one"
ts 1 get before/0 2>/dev/null && fail "the old secret still opens"
secret_is cli "$two"

# Files that others can read, or that have no secret, are refused.
chmod 644 "$work/closed"
toystored --store memory --host "$(host 5)" --secret-file "$work/closed" 2>"$work/out" && fail "a readable secret"
grep -q "chmod g-w,o= $work/closed" "$work/out" || fail "not told how to mend it: $(cat "$work/out")"
secret_is empty "# nothing"
toystored --store memory --host "$(host 5)" --secret-file "$work/empty" 2>"$work/out" && fail "an empty file"
grep -q "toystore secret" "$work/out" || fail "not told how to mend it: $(cat "$work/out")"
true
