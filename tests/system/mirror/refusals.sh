#!/usr/bin/env bash
# What a mirror refuses, that it says why, and that the receiver keeps its files and its cut meanwhile.
# The first site's clock is a year ahead throughout.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
echo 31536000 >"$work/clock"
ahead=(env LD_PRELOAD="$BUILD/tests/system/libfaults.so" FAULTS_CLOCK="$work/clock" ASAN_OPTIONS=verify_asan_link_order=0)
within[1]=${ahead[*]} within[near]=${ahead[*]}
near() { "${ahead[@]}" toystore --node "$(host 1)" "$@"; }
start_site 1 near
start_site 2 far
far config retention none >/dev/null
receiver=(toystore --node "$(host 2)" receive)

through() { near mirror docs --state "$work/docs.state" -- "$@"; }
mirror() { through "${receiver[@]}" docs "$@"; }
snapshots() { "$1" history 2>/dev/null | grep -o 'mirror-docs-.*'; }
has() { [ "$(far get "$1" 2>&1)" = "$2" ] || fail "the receiver does not have \"$2\" in $1"; }

# ---- the command line and the command ----
says 2 "--state FILE is required" near mirror docs -- true
says 2 "--bwlimit takes" near mirror docs --state "$work/docs.state" --bwlimit 100 -- true
says 1 "no such directory" mirror
near put docs/a one
near put docs/secret password
says 1 "cannot run the command" through "$work/missing"
says 1 "before a receiver answered" through true
says 3 "status 255" through sh -c 'exit 255'
says 1 'has printed "toystore mirror' through cat
says 1 'has printed "Welcome"' through sh -c 'echo Welcome; exec "$@"' - "${receiver[@]}" docs
says 1 "must be started by toystore mirror" far receive docs <<<garbage
echo precious >"$work/other"
says 1 "no state file" near mirror docs --state "$work/other" -- true
[ "$(cat "$work/other")" = precious ] || fail "a foreign file was taken for the state"
says 1 "same cluster" through toystore --node "$(host 1)" receive docs/copy
far put full/file mine
says 1 "not empty" through "${receiver[@]}" full --discard-changes
has full/file mine
[ -z "$(snapshots near)" ] || fail "a run without a receiver has left $(snapshots near)"

# ---- two at once ----
mkfifo "$work/gate"
# shellcheck disable=SC2016 # the inner shell expands them
through sh -c 'cat "$0"; exec "$@"' "$work/gate" "${receiver[@]}" docs >"$work/first" 2>&1 &
first=$!
exec {gate}>"$work/gate"
says 1 "another run" mirror
exec {gate}>&-
wait $first || die "the first run: $(cat "$work/first")"
has docs/a one
head -c 2M /dev/urandom | near put docs/large
start_slow_run() {
    "${ahead[@]}" toystore --node "$(host 1)" mirror docs --state "$work/docs.state" --bwlimit 1K -- "${receiver[@]}" docs 2>/dev/null &
    wait_for 60 sh -c "ls $work/far/docs/.toystore-mirror-*/*.part" || die "the slow run does not begin"
}
start_slow_run
says 1 "another toystore receive" near mirror docs --state "$work/second" -- "${receiver[@]}" docs
kill -9 $!
wait $! 2>/dev/null
wait_for 60 sh -c "! grep -q @toystore-receive- /proc/net/unix" || die "the receiver outlives its sender"

# ---- a damaged stream, and a receiver over its quota ----
says 1 "is corrupt" through python3 -BS "$(dirname "$0")/relay.py" victim=byte bytes=100000 -- "${receiver[@]}" docs
cut=$(snapshots far)
far quota docs 1M >/dev/null
says 1 "quota" mirror
rm -r "$work"/far/docs/.toystore-mirror-*
has_no_chunks() { [ "$(far disks --json | json_number chunks)" = 0 ]; }
wait_for 150 has_no_chunks || fail "a failed run has left chunks that belong to no file"
[ "$(snapshots far)" = "$cut" ] || fail "a failed run has changed the cut"
far quota docs none >/dev/null
says 0 "" mirror
cmp <(near get docs/large) <(far get docs/large) || fail "the large file differs"

# ---- the wrong receiver, or the wrong source ----
near put else/a two
says 1 "state of a mirror of /docs" near mirror else --state "$work/docs.state" -- true
says 1 "mirror of another source" near mirror else --state "$work/else" -- "${receiver[@]}" docs --discard-changes
says 1 "belongs to another receiver" through "${receiver[@]}" typo
mv "$work/near/docs" "$work/near/away"
says 1 "no such directory" mirror
near put docs/new three
says 1 "has replaced the mirrored one" mirror
has docs/a one
rm -r "$work/near/docs" && mv "$work/near/away" "$work/near/docs"

# ---- local changes: a symbolic link that leads out of the directory is not followed ----
mkdir "$work/far/outside" "$work/near/docs/sub"
says 0 "" mirror
rmdir "$work/far/docs/sub"
# The mount may still enforce the quota that was removed above.
wait_for 30 ln -s ../outside "$work/far/docs/sub" || die "the link cannot be made"
chmod 600 "$work/far/docs/a"
rm "$work/far/docs/large"
near put docs/sub/file four
says 1 "docs/sub: created or replaced" mirror
for text in "docs/a: attributes changed" "docs/large: deleted"; do
    grep -qF "$text" "$work/out" || fail "the receiver does not say \"$text\": $(cat "$work/out")"
done
says 1 "--discard-changes" far receive docs --promote
says 0 "discarding" mirror --discard-changes
[ -z "$(far ls outside)" ] || fail "the receiver has written outside its directory"
has docs/sub/file four

# ---- a base snapshot that has lost a file, and one that is gone ----
near rm docs/secret
near history --forget docs/secret >/dev/null 2>&1 || fail "--forget: status $?"
says 0 "" mirror
says 1 "no such file" far get docs/secret
near snapshot --release "$(snapshots near)"
near put docs/a five
says 1 "no cut in common" mirror
says 0 "all files are sent again" mirror --overwrite "$(printed_code)"
diff -r "$work/near/docs" "$work/far/docs" || fail "the mirror differs"

# ---- failover: it ends a receiver whose sender is silent, and no job of a former source undoes it ----
back() { far mirror docs --state "$work/back.state" -- toystore --node "$(host 1)" receive docs "$@"; }
says 2 "did you mean --demote" mirror --promote
says 2 "put -- before" near mirror docs --state "$work/docs.state" "${receiver[@]}" docs
head -c 2M /dev/urandom | near put docs/unsent
start_slow_run
says 0 "is now the source" far receive docs --promote
wait $! && fail "a run has outlived the promotion"
far put docs/a six
says 1 "has failed over" mirror --demote --discard-changes
says 1 "with --demote" back
says 0 "docs/unsent: created" back --demote --discard-changes
says 0 "is now the source" near receive docs --promote
says 1 "has failed over" back --demote --discard-changes
says 0 "" back --demote --force

# ---- a directory with a space behind a remote shell, and a state file behind symbolic links ----
like_ssh=(sh -c 'exec sh -c "$*"' ssh "${receiver[@]}")
near put "my photos/a" one
mkdir "$work/states" && ln -s states/link "$work/linked" && ln -s real "$work/states/link"
says 2 "quote a DIR with spaces twice" "${like_ssh[@]}" "my photos"
says 0 "" near mirror "my photos" --state "$work/linked" -- "${like_ssh[@]}" "'my photos'"
has "my photos/a" one
[[ -L $work/linked && -s $work/states/real ]] || fail "the state is not in the link's target"
if chown -h 1 "$work/linked" 2>/dev/null; then
    says 1 "link of another user" near mirror "my photos" --state "$work/linked" -- true
else
    skip_part "a link of another user needs root"
fi
far snapshot --release "$(far history | grep -o 'mirror-my.*')"

# ---- the root of the store as a source ----
says 0 "" near mirror / --state "$work/root.state" -- "${receiver[@]}" everything
has everything/docs/a six
far snapshot --release "$(far history | grep -o 'mirror-everything-.*')"

# ---- a cluster without history, and one with an older member ----
says 1 "ends that mirror" far config history off
far snapshot --release "$(snapshots far)"
far config history off >/dev/null
says 1 "history is off" back
"$BUILD/tests/system/toystored_old" --data "$work/d3" --host "$(host 3)" >>"$work/n3.log" 2>&1 &
pid_of[3]=$!
wait_for 60 settled 3 1 || die "the older node does not come up"
says 3 "older version" near mirror else --state "$work/else" -- toystore --node "$(host 3)" receive docs
