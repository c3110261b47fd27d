#!/usr/bin/env bash
# On a machine that has only a mount, commands and the nightly backup reach that mount's cluster, and
# never another one. A mistaken subcommand creates no snapshot, and `members` fits a terminal.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
backup_job=$system_tests/../../fs/service/backup
cd "$work" || die "no directory"

# This machine gets no node, no secret and no mounts but the test's.
mount --make-rprivate / || die "cannot keep other mounts out"
findmnt -rn -t fuse.toystore -o TARGET | xargs -r umount -l
for directory in /var/lib /etc/toystore /etc/systemd/system; do
    [ ! -d $directory ] || mount -t tmpfs none $directory || die "cannot hide $directory"
done

refused() { # STATUS MESSAGE COMMAND...
    toystore "${@:3}" >out 2>&1
    local status=$?
    [ $status = "$1" ] || fail "${*:3}: status $status: $(cat out)"
    grep -qF -- "$2" out || fail "${*:3}: $(cat out)"
}
refused 3 "no node answers at 127.0.0.1:3001" status

secret_file=$work/secret
(umask 077 && toystore secret >"$secret_file")
start_cluster 1 --secret-file "$secret_file"
long=a-client-whose-name-is-as-long-as-some-host-names.example.org
start_mount a --seed "$(host 1)" --host "$(host 20)" --secret-file "$secret_file" --name $long \
    --zone the-rack-at-the-far-end-of-the-second-hall
echo first >a/file
wait_for 30 toystore status || fail "status"
[ "$(toystore get file)" = first ] || fail "get"
python3 -c 'import json, shutil; json.load(open(shutil.copyfile("a/.toystore/status", "copy")))' ||
    fail "sendfile(2) does not copy a report"
[ "$(toystore secret --http)" = "$(toystore --secret-file "$secret_file" secret --http)" ] || fail "secret --http"
toystore quota >/dev/null || fail "quota"
toystore snapshot keep >/dev/null || fail "snapshot"
"$backup_job" "$work/backups" || fail "the nightly backup"
[ "$(tar -xOf backups/*/*.tar file)" = first ] || fail "the backup lacks the file"
refused 3 "A mount needs no leave" leave
refused 3 "no node answers at 127.0.0.1:3001" join

for word in list ls LIST show; do refused 2 "toystore history lists" snapshot $word; done
refused 2 "--release NAME" snapshot rm
refused 2 '"history"' snapshots
refused 1 "no snapshot has this name" snapshot --release list
[ "$(toystore history | awk 'NF > 1 { print $2 }')" = keep ] || fail "named snapshots: $(toystore history)"

script -qec "toystore members" /dev/null </dev/null | tr -d '\r' >members
[ "$(wc -L <members)" -le 100 ] || fail "members is too wide: $(cat members)"
grep -qE "^n1 +alive +storage +$(host 1):3001 +[0-9.]+ [MGTP]iB" members || fail "the node: $(cat members)"
grep -q "example.org .*second-hall" members || fail "the client's zone: $(cat members)"
toystore members | grep -q "disk_free_bytes" || fail "piped output has lost a field"

# A machine with a node waits for that node, except inside a mount.
mkdir -p /var/lib/toystore/node
refused 3 "no node answers at 127.0.0.1:3001" get file
[ "$(cd a && toystore get file)" = first ] || fail "inside the mount, beside a stopped node"
rmdir /var/lib/toystore/node

start_mount other --host "$(host 21)" --store memory
echo second >other/file
refused 3 "belong to different clusters; run the command inside a mount, or name a node with --node" put file wrong
refused 3 "inside a mount, or name the secret with --secret-file" --node "$(host 1)" secret --http
[ "$(cd a && toystore get file)$(cd other && toystore get file)" = firstsecond ] || fail "inside two mounts"
skip_final_check "only a mount with a store in memory is killed"
kill_node other
refused 3 "other: cannot ask this mount for its cluster" put file wrong
umount -l other

stop_node 1
toystore status --json >out
grep -qF "\"$long\"" out || fail "status while the cluster is down: $(cat out)"
