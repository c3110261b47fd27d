#!/usr/bin/env bash
# The secret of a running cluster is changed by writing its file anew, three times: nothing is restarted, no
# write of a mount fails, and who has the former one is let in no more.
. "$(dirname "$0")/../lib.sh"
one=$(toystore secret) two=$(toystore secret)
secret_file=$work/secret
write_secret() { # LINE...
    (umask 077 && printf '%s\n' "$@" >"$work/new") && mv "$work/new" "$secret_file"
}
(umask 077 && echo "$one" >"$work/former")
write_secret "$one" open

start_node 1 "${production_probes[@]}" --secret-file "$secret_file" --http 8001
for i in 2 3; do start_node $i "${production_probes[@]}" --secret-file "$secret_file"; done
for i in 1 2 3; do wait_for 30 settled $i 3 || die "no cluster"; done
start_mount m "${production_probes[@]}" --seed "$(host 1)" --secret-file "$secret_file"
write_on() {
    local n=0
    while [ ! -e "$work/enough" ]; do
        n=$((n + 1))
        echo $n >"$work/m/file$((n % 20))" 2>>"$work/refused" || echo "write $n fails" >>"$work/refused"
        sleep 0.02
    done
    echo $n >"$work/written"
}
write_on &
pid_of[writer]=$!

all_have_read() { # TIMES: each process says so in its log
    local log
    for log in n1 n2 n3 m; do
        [ "$(grep -c "$secret_file has changed" "$work/$log.log")" = "$1" ] || return 1
    done
}
toystore --node "$(host 1)" ls >/dev/null || fail "\`open\` keeps out who has no secret"
write_secret "$one"
wait_for 20 all_have_read 1 || fail "not all have read that the door is shut"
toystore --node "$(host 1)" ls >/dev/null 2>&1 && fail "who has no secret is still let in"
round=1
for lines in "$one $two" "$two $one" "$two"; do
    round=$((round + 1))
    # shellcheck disable=SC2086 # one argument for each line
    write_secret $lines
    wait_for 20 all_have_read $round || fail "not all have read the file after round $round"
    for i in 1 2 3; do ts $i put "round$round/$i" value || fail "put at node $i in round $round"; done
done
wait_for 30 ts 1 status || fail "not all is well with the new secret: $(ts 1 status 2>&1 | tail -n 3)"
touch "$work/enough"
wait "${pid_of[writer]}"
[ ! -s "$work/refused" ] || fail "while the secret changed: $(cat "$work/refused")"
[ "$(cat "$work/written")" -gt 20 ] || fail "only $(cat "$work/written") writes"
for file in "$work"/m/file*; do grep -q . "$file" || fail "$file is empty"; done

toystore --secret-file "$work/former" --node "$(host 1)" get round2/1 >/dev/null 2>&1 && fail "the former secret opens"
password() { toystore --secret-file "$1" secret --http; }
curl -sf -u "toystore:$(password "$secret_file")" http://127.0.0.1:8001/round2/1 >/dev/null || fail "HTTP wants the former password"
curl -sf -u "toystore:$(password "$work/former")" http://127.0.0.1:8001/round2/1 >/dev/null && fail "HTTP takes the former password"

# A file that is no good changes nothing.
write_secret "short"
wait_for 20 grep -q "the previous secrets stay in use" "$work/n1.log" || fail "a wrong file is not told of"
write_secret "$two"
ts 1 get round2/1 >/dev/null || fail "a wrong file has shut the door"
exit 0
