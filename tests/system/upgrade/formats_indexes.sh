#!/usr/bin/env bash
# Opens the sample of protocol version 8: two data nodes and a witness, stopped cleanly with their hash trees. Node 2 has
# missed the last changes. The sample has the sorted index of names, stored quota counts, disk images with trees of pages,
# copies of trees, the undo snapshot of an rm -r, a tree in the trash, locked directory objects, a renamed locked bucket,
# a chain of backups with an unconfirmed index, and two mirrors. A second cluster, node 7, has an acknowledged loss.
# shellcheck source=tests/system/upgrade/sample.sh
. "$(dirname "$0")/sample.sh"
# shellcheck source=tests/system/upgrade/witness_sample.sh
. "$(dirname "$0")/witness_sample.sh"

json_says() { # CONDITION COMMAND...: the Python condition holds for `it`, the command's JSON
    ts 1 --json "${@:2}" 2>/dev/null | python3 -c "import json, sys; it = json.load(sys.stdin); sys.exit(not ($1))"
}
has_quotas() {
    python3 -c 'import json, sys
json.dump([{key: quota[key] for key in quota.keys() - {"age_seconds", "counting"}} for quota in json.load(sys.stdin)], sys.stdout)' \
        <"$directory/quota.json" >"$work/quota.json"
    ts 1 --json quota | python3 "$tests/system/upgrade/json_covers.py" values "$work/quota.json"
}
check_listings() { wait_for 30 buckets "$1" listings names "$directory/listings.json" || fail "node $1: the listings differ"; }
same_trees() { diff <(python3 "$tests/system/lib/manifest.py" "$m/$1") <(python3 "$tests/system/lib/manifest.py" "$m/$2"); }
scatter_writes() { # FILE
    python3 - "$1" <<'END' && fallocate --punch-hole --offset 100000 --length 200000 "$1"
import os, random, sys
file, draw = os.open(sys.argv[1], os.O_WRONLY), random.Random(1)
for count in range(1, 901):
    os.pwrite(file, draw.randbytes(40), draw.randrange(os.fstat(file).st_size - 40))
    if count % 300 == 0:
        os.fsync(file)
END
}

open_sample format-7
wait_for 60 has_quotas || fail "the quotas or their counts differ"
(echo more >>"$m/full/file") 2>&1 | grep -q 'quota exceeded' || fail "the full quota refuses nothing"
wait_for 60 json_says 'it["health"]["trash"] == []' status || fail "the tree in the trash is not freed"
check_contents 1 versions vault vault-mirror displaced-renamed
check_listings 1
buckets 1 continues versions "$(<"$directory/marker.txt")" || fail "the marker of a deleted version does not continue"
for words in "values log" "values diff released images" "values du images" "types members" "types check" "types clock" \
    "types ring" "types upgrade" "types locks" "types quota"; do
    # shellcheck disable=SC2086
    wait_for 60 prints $words || fail "the output differs: $words"
done
check_interfaces
warning_raised 1 locked_bucket_moved

# Each data node has all data and its own index of names. The other node would otherwise make up for them.
for i in 1 2; do
    wait_for 60 ts 1 check || fail "check finds damage"
    end_mount
    stop_node $((3 - i)) || fail "node $((3 - i)) ends with status $?"
    mount_through $i
    check_contents $i versions vault
    check_listings $i
    start_member $((3 - i))
    wait_for 60 settled $((3 - i)) 3 || die "node $((3 - i)) does not return"
done
mv "$m/displaced-renamed" "$m/displaced" || fail "the locked bucket cannot be renamed back"
warning_ended 1 locked_bucket_moved
expect_health

# Snapshots age by at most an hour per minute, so the day of the undo snapshot lasts 24 minutes, at any later date.
undo=$(grep -Po '"snapshot": "\K[^"]*' "$directory/rm.json")
ts 1 undelete removed >"$work/undeleted" 2>&1 && grep -qF "$undo" "$work/undeleted" || fail "rm -r cannot be undone"
check_tree "$m/removed" removed.jsonl

# The images take more writes, and the files that share their chunks and pages do not change.
for name in sparse merged; do
    cp "$m/images/$name" "$work" && scatter_writes "$work/$name" && scatter_writes "$m/images/$name" ||
        fail "the image $name cannot be written"
done
end_mount
mount_through 1
for name in sparse merged; do cmp "$work/$name" "$m/images/$name" || fail "the image $name differs after more writes"; done
ts 1 rm -r --no-snapshot images || fail "the images cannot be removed"
same_trees .toystore/at/released/images images-then || fail "the copy of the images has changed with its source"
check_snapshot

ts 1 restore "$data/vault.tar" vault-restored || fail "the archive of the locked bucket does not restore"
ts 1 mirror vault --state "$data/vault.mirror" -- toystore --node "$(host 2)" receive vault-mirror ||
    fail "the mirror of the locked bucket does not continue"
for name in vault-restored vault-mirror; do check_copy $name "$directory/bucket-vault.json"; done
buckets 1 directory-locks vault vault-restored || fail "a lock has other limits"

backups=$data/backups
ts 1 restore --check "$backups" || fail "the chain of backups is not intact"
ts 1 restore "$backups" whole --settings || fail "the chain of backups does not restore"
check_tree "$m/whole" backup.jsonl
ts 1 --json quota whole | grep -q '"bytes": 52428800' || fail "the quota is not restored"
ts 1 backup --check "$backups/index" | cmp - "$directory/cluster-id.txt" || fail "the index is not this cluster's"
ts 1 backup --confirm "$backups/index" && mv "$data/piped.tar" "$backups/4.tar" || fail "the piped backup is not confirmed"
echo later >"$m/project/later" && rm "$m/project/linked" || fail "the project cannot be changed"
ts 1 backup "$backups/5.tar" project --index "$backups/index" || fail "the chain of backups does not continue"
! tar -tf "$backups/5.tar" | grep -qx -e piped -e image || fail "the fifth backup repeats earlier changes"
for n in 4 5; do ts 1 restore "$backups/$n.tar" whole || fail "archive $n does not continue the restore"; done
wait_for 30 same_trees project whole || fail "the continued restore differs"

! ts 1 rm -r project 2>/dev/null || fail "rm -r removes the source of a mirror"
ts 1 mirror project --state "$data/project.mirror" -- toystore --node "$(host 2)" receive project-mirror ||
    fail "the mirror does not continue"
wait_for 30 same_trees project project-mirror || fail "the mirror differs"

# The acknowledged loss stays acknowledged, and the chain keeps the last good version of the file.
mv "$data/lone" "$work/d7"
start_node 7 --seed "$(host 7)" --name lone
backups=$data/lone-backups
wait_for 60 ts 7 status && ts 7 losses || fail "the acknowledged loss is back"
! ts 7 get files/lost &>/dev/null || fail "the lost file has contents"
ts 7 backup "$backups/3.tar" files --index "$backups/index" || fail "the backup fails on the acknowledged loss"
ts 1 restore "$backups" rescued || fail "the chain with a lost file does not restore"
tar -xOf "$backups/1.tar" lost | cmp - "$m/rescued/lost" && [ "$(cat "$m"/rescued/{kept,later})" = keptlater ] ||
    fail "the chain with a lost file restores other files"

# A repair rebuilds the hash trees beside the stored ones, and reads every chunk.
ts 1 repair || fail "repair exits with $?"
wait_for 60 ts 1 check || fail "check finds damage at the end"
ts 1 losses || fail "a loss is recorded"
end_mount
