#!/usr/bin/env bash
# The only copy of a large file's record is damaged: reading it is an error at once, and the file can be
# removed, written anew and moved onto. Then status warns only until the loss is acknowledged.
. "$(dirname "$0")/../lib.sh"

start_node 1
start_mount a --seed "$(host 1)"
keep_no_snapshots "$(host 1)" # a snapshot would keep the lost files
head -c 1000000 /dev/urandom >"$work/large"
for name in removed replaced rewritten; do
    cp "$work/large" "$work/a/$name"
    # So large a record has a file of its own in the data directory.
    python3 -c 'import os, sys; os.setxattr(sys.argv[1], "user.mark", sys.argv[2].encode() * 3000)' \
        "$work/a/$name" "mark of $name, " || die "setxattr"
    sync "$work/a/$name"
done
cp "$work/large" "$work/a/other"
umount "$work/a"
stop_node 1
for name in removed replaced rewritten; do
    file=$(grep -rl "mark of $name, mark" "$work/d1/values") || die "where is the record of $name?"
    at=$(grep -abo "mark of $name, " "$file" | sed -n '9s/:.*//p')
    printf '\377' | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
done

start_node 1
start_mount a --seed "$(host 1)" -o timeout=3600 # so that no EIO comes from a timeout
cd "$work/a" || die "cd"
for name in removed replaced rewritten; do
    timeout 60 cat "$name" >/dev/null 2>"$work/said" && fail "$name can be read"
    grep -q "Input/output error" "$work/said" || fail "cat $name says $(cat "$work/said")"
done
says_damaged() { ts 1 status 2>&1 | grep -q "the only copy of a file whose record cannot be read"; }
ts 1 repair >/dev/null 2>&1 && fail "repair ends with 0"
wait_for 20 says_damaged || fail "status says nothing of it"
for name in removed replaced rewritten; do
    wait_for 20 lists_loss 1 "^    $name\$" || fail "the loss of $name is not recorded: $(ts 1 losses)"
done

rm removed || fail "rm"
mv other replaced || fail "mv onto it"
echo new >rewritten || fail "writing it anew"
cmp replaced "$work/large" || fail "the file that was moved onto it differs"
[ "$(cat rewritten)" = new ] || fail "what was written anew is '$(cat rewritten)'"
[ "$(echo *)" = "replaced rewritten" ] || fail "there are $(echo *)"
cd /
is_well() { ts 1 repair && is_well_once_acknowledged 1; } >/dev/null 2>&1
wait_for 20 is_well || fail "status is not well afterwards: $(ts 1 status 2>&1 | head -n 3)"
umount "$work/a"

# A database that has been set back has lost writes, too.
stop_node 1
mkdir "$work/earlier"
cp -a "$work"/d1/db* "$work/earlier"
start_node 1
wait_for 20 ts 1 put later text || die "node 1 does not come back"
stop_node 1
rm -r "$work"/d1/db*
cp -a "$work"/earlier/* "$work/d1"
start_node 1
wait_for 20 lists_loss 1 " outdated: " || fail "the older database is not reported: $(ts 1 status 2>&1 >/dev/null)"
