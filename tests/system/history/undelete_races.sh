#!/usr/bin/env bash
# undelete beside programs that create and rename names, and repeated with --missing after kill -9.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/../trees/lib.sh"
start_cluster 1 --partitions 16
says 0 "" config retention none
m=$work/m
start_mount m --seed "$(host 1)" -o acl

# relay COMMAND PATTERN...: starts a new relay at $(host $relay), which runs COMMAND before a matching request.
relay=8
relay() {
    relay=$((relay + 1))
    python3 "$trees_tests/hook_relay.py" "$(host $relay)" "$(host 1)" "$@" >"$work/relay$relay" &
    pid_of[relay$relay]=$!
    wait_for 30 grep -q listening "$work/relay$relay" || die "no relay"
}
equals() { describe "$m/$1" | cmp -s - "$work/$2"; }

mkdir -p "$m/above/tree/a/b/c/d" "$m/app/x/y/late"
plant "$m/above/tree/planted" || die "no tree"
echo first >"$m/above/tree/first"
ln "$m/above/tree/first" "$m/above/tree/a/b/c/d/last"
setfattr -n user.colour -v green "$m/above/tree/a"
touch "$m/app/x/y/late/"{1..5} "$m/app/x/y/taken"
describe "$m/above" >"$work/above"
says 0 "" quota above/tree/a 1M
says 0 "" snapshot whole
rm -rf "$m/above" "$m/app"

echo "a program creates a directory and a file"
toystore_line="toystore --node $(host 1)"
relay "$toystore_line put app/x/y/late/new new && $toystore_line put app/x/y/taken new" '*late'
said=$(ts $relay undelete --at whole app 2>&1)
[[ $? = 1 && $said == *"toystore: 1 file was not restored"*"--missing app --at"* ]] || fail "a taken name: $said"
prints "1 2 3 4 5 new" ls app/x/y/late
prints new get app/x/y/taken

echo "kill -9"
relay "kill -9 \$(cat $work/pid)" '*last'
env toystore --node "$(host $relay)" undelete --at whole above/tree &
echo $! >"$work/pid"
wait $! 2>/dev/null
[ $? = 137 ] || die "undelete was not killed"
[ "$(stat -c %A "$m/above")" = drws-----T ] || fail "an unfinished directory has the mode $(stat -c %A "$m/above")"
says 0 "" undelete --missing above/tree --at whole
wait_for 10 equals above above || fail "the completed tree differs: $(describe "$m/above" | diff - "$work/above")"
says 0 1048576 quota above/tree/a

echo "a signal, and a directory that lacks only its attributes"
rm -rf "$m/above"
relay "kill \$(cat $work/pid)" '*last'
env toystore --node "$(host $relay)" undelete --at whole above 2>"$work/said" &
echo $! >"$work/pid"
wait $! 2>/dev/null
[ $? = 143 ] && grep -q "a part is restored.*undelete --missing above --at" "$work/said" || fail "a signal: $(cat "$work/said")"
says 0 "" undelete --missing above --at whole
touch -h "$m/above/tree/planted/fifo"
chmod 5700 "$m/above/tree/planted"
sync "$m/above/tree/planted"
says 0 "0 files and 1 directory missing" undelete --missing above
says 0 "restored 0 files and 1 directory" undelete --missing above --at whole
wait_for 10 equals above above || fail "the completed tree differs: $(describe "$m/above" | diff - "$work/above")"

echo "renames"
rm -rf "$m/above"
cat >"$work/rename" <<END
mv "$m/above" "$m/moved" && mv "$m/moved/tree" "$m/moved/other" && mkdir -p -m 711 "$m/above" "$m/moved/tree" &&
    echo foreign >"$m/moved/tree/first"
END
relay "sh $work/rename" '*last'
ts $relay undelete --at whole above/tree || fail "undelete beside renames exits with $?"
[ "$(stat -c %a "$m/above")" = 711 ] || fail "undelete has changed a directory that took the path of its own"
prints first get moved/other/a/b/c/d/last
describe "$m/moved/other" | grep '^./first ./a/b/c/d/last$' >/dev/null || fail "the hard link is lost"
says 0 1048576 quota moved/other/a
