#!/usr/bin/env bash
# A lone node cannot keep a corrupt version when its file is deleted. `history` and `status` then name
# the snapshot, and every entry point still lists the directory and reads its other files.
# shellcheck source=tests/system/history/common.sh
. "$(dirname "$0")/common.sh"

restart() {
    start_node 1 "$@"
    wait_for 30 settled 1 1 || die "node 1 does not come up"
}
named() { toystore history | grep -q ' keep  (has lost versions)$'; }
warned() { toystore status | grep -q 'lost the version of a file (.*keep'; }

restart --partitions 16
mkdir "$work/src"
for n in {10..49}; do
    head -c 3000 /dev/urandom >"$work/src/f$n"
    toystore put "dir/f$n" <"$work/src/f$n" || die "put f$n"
done
toystore snapshot keep >/dev/null || die "no snapshot"
stop_node 1
for _ in 1 2; do # moves the records from the log to a table
    restart
    stop_node 1
done
table=$(stat -c '%s %n' "$work"/d1/db/*.sst | sort -n | sed -n '$s/^[0-9]* //p')
for at in 30000 50000 70000; do
    printf flipped | dd of="$table" bs=1 seek=$at conv=notrunc status=none
done
restart

lost=() kept=()
for n in {10..49}; do
    if toystore get "dir/f$n" >/dev/null 2>&1; then kept+=("f$n"); else lost+=("f$n"); fi
done
[[ ${#lost[@]} -gt 0 && ${#kept[@]} -gt 0 ]] || die "${#lost[@]} of 40 files are corrupt"
named && fail "history names a gap too early"
for name in "${lost[@]}"; do
    toystore rm "dir/$name" || fail "rm $name"
done

wait_for 30 named || fail "history: $(toystore history)"
wait_for 10 warned || fail "status: $(toystore status)"
toystore history --json | grep -q '"gaps": true' || fail "history --json: $(toystore history --json)"
wait_for 10 grep -q "lost its version of \"dir/${lost[0]}\"" "$work/n1.log" ||
    fail "the log does not name the file"

has_kept() { # WHAT: the standard input names every file that was kept
    local text name
    text=$(cat)
    for name in "${kept[@]}"; do
        [[ $text == *"$name"* ]] || fail "$1 lacks $name: ${text:0:200}"
    done
}
[ "$(toystore ls --at keep dir | wc -l)" = 40 ] || fail "ls: $(toystore ls --at keep dir 2>&1 | head -n 3)"
toystore ls -l --at keep dir 2>/dev/null | has_kept "ls -l"
toystore get --at keep "dir/${kept[0]}" | cmp - "$work/src/${kept[0]}" || fail "get"
toystore get --at keep "dir/${lost[0]}" 2>&1 | grep -q 'has lost this version' || fail "get of a lost file"

start_mount m --seed "$(host 1)"
at=$work/m/.toystore/at/keep/dir
names=("$at"/*)
[ "${#names[@]}" = 40 ] || fail "the mount lists ${#names[@]} files"
cmp "$at/${kept[0]}" "$work/src/${kept[0]}" || fail "reading through the mount"
stat "$at/${lost[0]}" 2>&1 | grep -q 'Input/output error' || fail "stat of a lost file"

toystore backup --at keep "$work/a.tar" dir 2>"$work/backup.err" && fail "the backup reports success"
grep -q "${lost[0]}" "$work/backup.err" || fail "backup: $(cat "$work/backup.err")"
toystore backup --at keep - dir 2>/dev/null | tar t 2>/dev/null | has_kept backup

warning_raised 1 snapshot_gaps
toystore history --acknowledge || fail "history --acknowledge"
warning_ended 1 snapshot_gaps
named || fail "history no longer names the snapshot"
