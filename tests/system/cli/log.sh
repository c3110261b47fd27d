#!/usr/bin/env bash
# toystore log lists each kind of change once, in order, from any node, and says what it lacks. OLD
# may name the build directory of a release, to use instead of this build limited to version 1.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

lists() { ts "$1" log | grep -qE -- "$2"; } # I PATTERN
is_complete() { ts "$1" log --json | grep -q '"complete": true'; }
# change TOPIC TEXT COMMAND...: the command prints no warning, and is the last one in the log.
change() {
    ts 1 "${@:3}" >"$work/out" 2>"$work/err" || fail "${*:3}: status $?, $(cat "$work/err")"
    ! grep -q 'will not list' "$work/err" || fail "${*:3}: $(cat "$work/err")"
    wait_for 30 ends_with "$1 +$2" || fail "${*:3} is not the last entry: $(ts 2 log | tail -n 3)"
}
ends_with() { ts 2 log | grep @ | tail -n 1 | grep -qE " $(id -un)@$(hostname) \(127[0-9.]+\) +$1\$"; }
unset SUDO_USER

start_cluster 3
wait_for 30 lists 3 'node n1 +membership +n1 \([0-9a-f]{16}\) created the cluster' || fail "no creation"
wait_for 30 lists 1 'node n3 +membership +n3 .* joined the ring with weight 100$' || fail "no join"
is_complete 1 || fail "the log of a new cluster is incomplete"

echo "each kind of change"
odd=$'odd\n\e[2Jname'
ts 1 put docs/file old && ts 1 put "$odd/file" text
change quota 'set the quota of docs to 1.0 MiB and 5 files' quota docs 1M 5
change quota 'set the quota of docs to 9.3 GiB \(10000000000 bytes\)' quota docs 10GB
change quota 'removed the quota of docs' quota docs none
change quota 'set the quota of odd\\n\\033\[2Jname to 1.0 KiB' quota "$odd" 1K
change class 'set the class of docs to layout copies, compress off' class docs copies --compress off
change setting 'set history-limit to 5G' config history-limit 5G
change setting 'set backup-interval to 2d' config backup-interval 2d
for numbers in '"bytes": 1048576, "files": 5}' '"bytes": 10000000000, "files": 0}' '"bytes": 5368709120}' '"seconds": 172800}'; do
    ts 2 log --json | grep -qF "$numbers" || fail "the JSON lacks $numbers"
done
change setting 'set retention to none' config retention none
change snapshot 'took the snapshot first' snapshot first
change snapshot 'released the snapshot first' snapshot --release first
change key 'added the read-only S3 key reader for docs' key add reader --below docs --read-only
secret=$(sed -n 's/^AWS_SECRET_ACCESS_KEY=//p' "$work/out")
change key 'imported the read-write S3 key old for /' key add old --import <<<'OLDACCESSKEY imported-secret'
change key 'revoked the S3 key old' key rm old
change key 'imported the read-write S3 key other for /' key add other --import <<<'OTHERACCESSKEY imported-secret'
change key 'revoked the S3 key other' key rm OTHERACCESSKEY
before=$(ts 1 log)
ts 1 key rm "$secret" 2>/dev/null && fail "key rm takes a secret key"
ts 1 remove nobody 2>/dev/null && fail "nobody is removed"
ts 1 config history on >/dev/null
ts 1 backup "$work/backup.tar" 2>/dev/null || fail "backup"
[ "$(ts 3 log)" = "$before" ] || fail "entries without a change: $(ts 3 log | tail -n 3)"
! ts 1 log --json | grep -qF -e "$secret" -e imported-secret || fail "the log shows a secret"

echo "concurrent commands"
commands=()
for i in {1..12}; do
    SUDO_USER=user$i ts $((i % 3 + 1)) key add "key$i" >/dev/null &
    commands+=($!)
done
for command in "${commands[@]}"; do wait "$command" || fail "a concurrent key add: status $?"; done
has_all_keys() { [ "$(ts 1 log | grep -cE ' user([0-9]+) as .* S3 key key\1 for')" = 12 ]; }
wait_for 30 has_all_keys || fail "concurrent commands: $(ts 1 log | tail -n 13)"

echo "a command that is killed"
stop_node 3
mkfifo "$work/go"
python3 "$system_tests/trees/hook_relay.py" "$(host 11)" "$(host 1)" "touch $work/polls; cat $work/go" \
    .toystore/config/history >"$work/relay.log" 2>&1 &
pid_of[relay]=$!
wait_for 30 grep -q listening "$work/relay.log" || die "the relay does not start"
toystore --node "$(host 11)" snapshot killed1 >/dev/null 2>&1 &
wait_for 60 test -e "$work/polls" || die "the command does not wait for its snapshot"
kill $!
wait $!
kill "${pid_of[relay]}"
: >"$work/go"
wait_for 60 lists 2 'took the snapshot killed[0-9]+ \(outcome unknown\)$' || fail "no entry for it"

echo "a change while the log has no quorum, and a restart"
stop_node 2
ts 1 join --no-wait >/dev/null 2>"$work/err" || fail "join fails without the log: $(cat "$work/err")"
grep -q 'does not list this change yet' "$work/err" || fail "no warning: $(cat "$work/err")"
stop_node 1
for i in 1 2 3; do start_node "$i"; done
wait_for 60 lists 3 'asked n1 to join the ring$' || fail "the entry is lost"

echo "all nodes are replaced"
wait_for 60 ts 1 status >/dev/null || die "the cluster does not recover"
before=$(ts 1 log --json | sed 's/]}$//')
for i in 4 5 6; do start_node "$i"; done
for i in 1 4; do wait_for 120 settled "$i" 6 || die "the new nodes do not join"; done
for i in 1 2; do ts 4 remove "n$i" --no-wait >/dev/null || fail "remove n$i"; done
wait_for 120 settled 3 4 || die "n1 and n2 stay"
ts 3 leave >/dev/null </dev/null || fail "leave"
for i in 1 2 3; do stop_node "$i"; done
[[ $(ts 5 log --json) == "$before"* ]] || fail "the log has changed: $(ts 5 log)"
for words in 'asked to remove n1' 'asked n3 to leave the ring' n{1,2,3}' .* left the ring'; do
    wait_for 30 lists 6 "$words\$" || fail "no entry: $words"
done
[ "$(ts 6 log | grep -c 'joined the ring')" = 5 ] || fail "joins: $(ts 6 log | grep joined)"
ts 6 log
for i in 4 5 6; do stop_node "$i"; done

echo "an older member"
rm -r "$work"/d[12]
old_node=${OLD:+$OLD/fs/toystored}
TOYSTORED=${old_node:-$BUILD/tests/system/toystored_old} start_cluster 1
start_node 2
for i in 1 2; do wait_for 60 settled "$i" 2 || die "node 2 does not join"; done
ts 1 key add unlisted 2>&1 >/dev/null | grep -q 'will not list this change.*older release' ||
    fail "no warning about an older node"
ts 2 key add listed >/dev/null || fail "key add beside an older node"
wait_for 30 lists 1 'S3 key listed' || fail "the older node does not show the log"
ts 2 log 2>&1 >/dev/null | grep -q 'still admits an older release' || fail "no note on the older node"
stop_node 1
start_node 1
names_the_gap() { ts 2 log 2>&1 | grep -qE 'changes before entry [2-9] may be missing'; }
wait_for 90 names_the_gap || fail "no note after the upgrade: $(ts 2 log 2>&1)"
! is_complete 2 || fail "the log claims to be complete"
