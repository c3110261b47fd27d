#!/usr/bin/env bash
# Bits flip in the table that holds the names of a lone node's directories. The node makes it anew from
# the files while it runs: `ls` never leaves out a name, and nobody need start it again. Killed half way, it
# has all names at its next start.
. "$(dirname "$0")/../lib.sh"

names_table() { # the largest one of that family
    # shellcheck disable=SC2046
    ls -S $(grep -la 'column\.family\.id.*listing' "$work"/d1/db/*.sst) | head -n 1
}
damage() {
    local table at
    table=$(names_table)
    [ -n "$table" ] || die "no table of names"
    for at in 0 $(($(stat -c %s "$table") / 2)); do
        printf 'flipped!' | dd of="$table" bs=1 seek="$at" conv=notrunc status=none
    done
}
lists_all() { # an error is no wrong list
    ts 1 ls dir >"$work/names" || return 1
    [ "$(sort "$work/names")" = "$(seq 10000 12999)" ] || die "ls shows $(wc -l <"$work/names") names of 3000"
}
anew() { grep -q 'rebuilding it from the records' "$work/n1.log"; }

start_node 1 --partitions 16
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_mount m --seed "$(host 1)"
mkdir "$work/m/dir"
(cd "$work/m/dir" && for n in {10000..12999}; do echo "$n" >"$n"; done) || die "writing"
umount "$work/m"
stop_node 1
start_node 1 # the log is read back into tables
wait_for 20 settled 1 1 || die "node 1 does not come back"
stop_node 1
cp -a "$work/d1" "$work/saved"

damage
FAULTS_FILE=$work/fault FAULTS_DIRECTORY=$work/d1 LD_PRELOAD=$BUILD/tests/system/libfaults.so start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come back with a damaged table"
echo "delay 3000 /db/" >"$work/fault" # so that the rebuild lasts long enough to be seen
ts 1 ls dir >/dev/null 2>&1 &
warning_raised 1 names_mending
rm "$work/fault"
warning_ended 1 names_mending
wait_for 20 lists_all || fail "the names do not come back: $(tail -n 3 "$work/n1.log")"
anew || fail "nothing was damaged"
[ "$(ts 1 get dir/10007)" = 10007 ] || fail "a file is lost"
wait_for 20 ts 1 status || fail "not all is well: $(ts 1 status 2>&1 >/dev/null)"
stop_node 1
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come back"
lists_all || fail "the names are gone after the next start"
[ -z "$(ls -d "$work"/d1/aside-* 2>/dev/null)" ] || fail "a store that was mended is repaired once more"
stop_node 1

rm -r "$work/d1" "$work/n1.log"
mv "$work/saved" "$work/d1"
damage
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come back with a damaged table"
ts 1 ls dir >/dev/null 2>&1 &
wait_for 20 anew || die "the damage is not noticed"
kill_node 1
start_node 1
wait_for 60 settled 1 1 || die "node 1 does not come back when it was killed"
wait_for 20 lists_all || fail "names are missing after a kill"
