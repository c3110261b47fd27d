#!/usr/bin/env bash
# No entry point sees an unfinished copy, and no other command picks it up. It follows its target's settings.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_s3_cluster 1 --partitions 16
start_mount m --seed "$(host 1)"
m=$work/m
grow source 2 5 40000
s3 1 PUT /site >/dev/null || die "no bucket"

# pause_copy NAME ARGUMENT...: starts cp -r, and returns once it has created its files.
pause_copy() {
    mkfifo "$work/$1.go"
    hook "touch $work/$1.paused; cat $work/$1.go" '*/trash' '*/f4' .toystore/config/trash
    env toystore --node "$relay" cp -r "${@:2}" >"$work/$1.log" 2>&1 &
    pid_of[$1]=$!
    wait_for 60 test -e "$work/$1.paused" || die "the copy $1 does not pause"
}
resume_copy() { # NAME: returns its exit status
    local pid=${pid_of[$1]}
    unset "pid_of[$1]"
    : >"$work/$1.go"
    wait "$pid"
}

pause_copy first source site/release
prints "" ls site
[ "$(find "$m" "$m/site" -mindepth 1 -maxdepth 1 -printf '%P\n' | sort | xargs)" = "site source" ] || fail "the mount lists $(ls -A "$m" "$m/site")"
s3 1 GET '/site?list-type=2' | grep '<Key>' && fail "S3 lists the copy"
files=$(toystore backup - 2>"$work/backup.log" | tar -t | grep -c '/f[0-9]$')
[ "$files" = 10 ] || fail "a backup has $files files"
says 0 "" cp -r site twin
prints "" ls twin
resume_copy first || fail "the copy fails: $(cat "$work/first.log")"
diff <(describe "$m/source") <(describe "$m/site/release") || fail "the copy differs"

# ---- copies that each fit into a quota, but not together ----
uses() { [ "$(toystore --json quota limited | json_number files_used)" = "$1" ]; }
mkdir "$m/limited"
toystore quota limited 600K >/dev/null && wait_for 60 uses 0 || die "no quota"
for name in one two; do pause_copy $name source limited/$name; done
resume_copy one || fail "the first copy does not fit: $(cat "$work/one.log")"
resume_copy two && fail "both copies fit"
grep -q quota "$work/two.log" || fail "the quota is not named: $(cat "$work/two.log")"
prints one/ ls limited
uses 13 || fail "the quota counts $(toystore quota limited)"
ends_clean "after the quota"
uses 13 || fail "the deletion of the failed copy has changed the quota: $(toystore quota limited)"

# ---- the target's directory decides about automatic snapshots ----
mkdir "$m/scratch"
says 0 "" class scratch --snapshots off
says 0 "" cp -r source scratch/copy
ln "$m/scratch/copy/d1/f0" "$m/scratch/link" || fail "the copy has automatic snapshots"

# ---- an abandoned copy is found although its directory has another name ----
mkdir "$m/new"
pause_copy killed source new/copy
kill -KILL "${pid_of[killed]}"
resume_copy killed
mv "$m/new" "$m/renamed"
says 0 "which an interrupted copy has left" repair
prints "" ls renamed
ends_clean "after the kill"
for name in source site twin limited scratch renamed; do says 0 "removed" rm -r --no-snapshot $name; done
check_emptied_store
toystore config history on >/dev/null || die "no snapshots for the mirror" # emptying may have turned them off

# ---- a mirror's receiver: its staged files are left out, and a half-applied cut is refused ----
start_node 9 --seed "$(host 9)" --partitions 16
wait_for 60 settled 9 1 || die "node 9 does not come up"
send() { toystore --node "$(host 9)" mirror sent --state "$work/state" -- toystore --node "$1" receive copies/site; }
copy_at() { # NAME PATTERN...: copies the receiver's parent at that point of a run that sends the file NAME
    toystore --node "$(host 9)" put "sent/$1" text || die "no file to send"
    hook "toystore --node $(host 1) cp -r copies $1 2>$1.log; echo \$? >$1.status" "${@:2}"
    send "$relay" >"$work/mirror.log" 2>&1 || die "the mirror fails"
}
toystore --node "$(host 9)" put sent/first text && send "$(host 1)" >"$work/mirror.log" 2>&1 || die "no mirror"
copy_at staged '*/.toystore-mirror-*' '*/.toystore-mirror-*' '*/[0-9]'
prints first ls staged/site
copy_at applied '*/applied'
[ "$(cat "$work/applied.status")" = 1 ] && grep -q "a mirror was being applied" "$work/applied.log" ||
    fail "a half-applied cut is copied"
