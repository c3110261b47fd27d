#!/usr/bin/env bash
# A check finds directories with several names and directories below themselves, and a repair leaves each with one path.
# shellcheck source=tests/system/check/common.sh
. "$(dirname "$0")/common.sh"

m=$work/m
start_cluster 1
start_mount m --seed "$(host 1)"
mkdir -p "$m"/{old,loop/inner,ring/inner,gone,moved}
chmod 750 "$m/ring" "$m/ring/inner"
for directory in old loop ring/inner moved; do echo "$directory" >"$m/$directory/file"; done
mv "$m/old" "$m/new"
mv "$m/moved" "$m/gone/"
umount "$m"

forge alias new first # the location record names "new"
forge alias new second
forge alias loop loop/inner/back
forge alias ring ring/inner/back
forge name ring
forge alias gone/moved moved # the location record has a name to which no path leads
forge name gone
run_check 1 1
expect_result '[f["path"] for f in findings if f["kind"] == "wrong_links" and "dirs/" not in f["path"]]' \
    "['first', 'loop/inner/back', 'second']"
expect_result '(wrong_links, unreachable)' '(4, 2)'
wait_for 20 status_has 1 'toystore repair' || fail "status does not lead to the repair"

ts 1 repair >/dev/null || fail "the repair leaves damage"
start_mount m --seed "$(host 1)"
[ "$(cd "$m" && echo *)" = "loop lost+found moved new" ] || fail "the root has $(ls "$m")"
[ "$(cat "$m"/{new,loop,moved}/file | xargs)" = "old loop moved" ] || fail "a directory has lost its file"
found=$(find "$m/lost+found" -name file) || fail "lost+found has a cycle"
[ "$(cat "$found")" = ring/inner ] || fail "the cycle is not in lost+found"
[ "$(stat -c %a "$(dirname "$found")")" = 750 ] || fail "the directory has lost its mode"
