#!/usr/bin/env bash
# Three nodes and a client under systemd, set up with the package and the guides' commands. They are upgraded
# from release 0.2.0, return after a power outage without a command, and are upgraded again while they work.
# shellcheck source=tests/system/boot/machines.sh
. "$(dirname "$0")/machines.sh"
one=10.0.0.1 two=10.0.0.2 three=10.0.0.3 client=10.0.0.4
nodes=("$one" "$two" "$three") all=("$one" "$two" "$three" "$client")
conf=/etc/toystore/toystored.conf

step() { echo "== $SECONDS s: $*"; }
# await ADDRESS FAILURE COMMAND
await() { wait_for 90 on "$1" "${@:3}" || die "$1: $2"; }
on_each() { # COMMAND ADDRESS...
    local address pids=() pid
    for address in "${@:2}"; do
        on "$address" "$1" </dev/null >"$work/commands-$address.log" 2>&1 &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid" || die "status $? from: $1"; done
}
files_are_there() { await "$1" "$2" timeout 20 diff -r /run/work/files /mnt/toy/files; }
all_is_well() { on $one toystore status --wait 90 >"$work/status.log" 2>&1 || die "$1"; }

# mount_disk ADDRESS LABEL DIRECTORY: as "Mount disks at boot" says.
mount_disk() {
    local steps=$work/disk-steps
    new_disk "$1" "$2"
    plug_disk "$1" "$2"
    sed -n "s/hdd1/$3/g; \|^LABEL=$2 |p" "$top/man/deployment.md" | grep . >>"$(root_of "$1")/etc/fstab" ||
        die "the guide has no fstab line for $2"
    mkdir -p "$steps"
    guide steps "$top/man/deployment.md" "Mount disks at boot" "$steps"
    # mount(8) would search the host's devices for the label.
    sed -i "s/hdd1/$3/g; s/^mount --mkdir/systemctl start/" "$steps/01.sh"
    on "$1" bash -e /run/work/disk-steps/01.sh || die "cannot mount the disk $2"
}

step "packages"
make_release_package 6
make_package
mkdir "$work/next"
# The second build is this one with another version number, which saves compiling it.
version=$(toystored --version)
next_version=9${version#* ?}
for program in toystored mount.toystore toystore; do
    strip -o "$work/next/$program" "$work/new/$program"
    LC_ALL=C sed -i "s/${version#* }/$next_version/" "$work/next/$program"
done
"$top/tests/system/boot/package.sh" "$top" "$work/next" "$work/next" >"$work/package.log" 2>&1 || die "no second package"

step "release 0.2.0"
for address in "${all[@]}"; do new_machine "$address" "machine${address##*.}"; done
for address in "${all[@]}"; do
    give_address "$address"
    boot "$address"
done
on_each 'dpkg --install /run/work/old/*.deb' "${all[@]}"
mount_disk $three toystore node
follow deployment.md "Install with systemd" '0[1-4]' # the old release has no setting for the quorum
on $one ssh $client install -m 640 /dev/stdin /etc/toystore/secret '< /etc/toystore/secret' || die "no secret"
instead_on="$one $client" follow deployment.md "Mount at boot (fstab)"
mkdir "$work/files"
head -c 3M /dev/urandom >"$work/files/before"
on $client 'cp -r /run/work/files /mnt/toy && sync /mnt/toy/files/*' || die "cannot write"

step "unattended upgrade"
for address in "${all[@]}"; do
    cp "$(root_of "$address")$conf" "$work/conf"
    on_each 'DEBIAN_FRONTEND=noninteractive dpkg --install /run/work/new/*.deb' "$address"
    cmp "$(root_of "$address")$conf" "$work/conf" || fail "$address: the upgrade changes the configuration"
    # shellcheck disable=SC2016
    [ "$address" = $client ] || [ "$(on "$address" '/proc/$(systemctl show --value -p MainPID toystored)/exe --version')" = "$version" ] ||
        fail "$address: the old node still runs"
    files_are_there $client "the files are gone during the upgrade"
done
grep -q "/mnt/toy: .*unmount it one last time" "$work/commands-$client.log" || fail "the package does not report an old mount"
on_each 'systemctl restart /mnt/toy' $one $client
on $client "ss -ltn | grep -q $client:3001" || fail "a mount on a client does not have the default port"

step "two more disks"
mount_disk $two hdd1 hdd1
mount_disk $two hdd2 hdd2
on $two "echo 'disk = /var/lib/toystore/hdd2' >> $conf"
follow operations.md "Add a disk"
head -c 8M /dev/urandom >"$work/files/after"
on $client 'cp /run/work/files/after /mnt/toy/files && sync /mnt/toy/files/after' || die "cannot write"
# shellcheck disable=SC2016
on $two 'ps -L -o nice= $(systemctl show --value -p MainPID toystored)' | grep -qw 5 ||
    fail "the unit keeps bulk threads from lowering their priority"

# The third node and the client know the seeds by name. The client's attempts are short.
sed -i -E 's/^seed = 10\.0\.0\./seed = machine/' "$(root_of $three)$conf"
sed -i -E 's/10\.0\.0\./machine/g; s/nofail/&,timeout=5/' "$(root_of $client)/etc/fstab"
echo 's3 = 0.0.0.0:443' >>"$(root_of $one)$conf"
start_name_service() { printf '10.0.0.%s machine%s\n' 1 1 2 2 3 3 >>"$(root_of "$1")/etc/hosts"; }
cat >"$(root_of $client)/etc/systemd/system/reader.service" <<'END'
[Unit]
RequiresMountsFor=/mnt/toy
[Service]
ExecStart=sh -c 'exec sleep infinity < /mnt/toy/files/before'
[Install]
WantedBy=multi-user.target
END
on_each 'systemctl enable reader' $client

step "power outage"
for address in "${all[@]}"; do cut_power "$address"; done
unplug_disk $two hdd1
unplug_disk $two hdd2
unplug_disk $three toystore
# The second node has another network, with the default route, which is up before the cluster's.
ip_on $two link add office up type bridge
ip_on $two address add 192.0.2.2/24 dev office
ip_on $two route add default via 192.0.2.1
give_address $client
give_address $three
for address in $client "${nodes[@]}"; do boot "$address"; done

await $client "the mount does not say why it waits" "journalctl -u /mnt/toy | grep 'machine1: no such host'"
on $client 'touch /mnt/toy/stray' 2>/dev/null && fail "a program can write to the bare mount point"
[ "$(on $client systemctl show --value -p TimeoutUSec /mnt/toy)" = infinity ] || fail "systemd would give up on the mount"
start_name_service $client
await $one "the node does not say why it waits" "systemctl status toystored | grep 'Status:.*no route'"
await $one "the mount waits for its machine's node" "journalctl -u /mnt/toy | grep 'no route'"
on $one 'ss -ltn | grep :3001' && fail "a node without an address listens"
await $two "the node waits for a dead disk" "ss -ltn | grep 192.0.2.2:3001"
on $two 'grep -qx JobRunningTimeoutSec=0 /run/systemd/generator/*hdd1.device.d/*' || fail "systemd would give up on a late disk"
on $three 'pgrep toystored' && fail "a node starts without its data directory"
plug_disk $three toystore
await $three "the node does not say why it waits" "systemctl status toystored | grep 'Status:.*machine1: no such host'"
await $client "the mount does not try again" "journalctl -u /mnt/toy | grep 'trying again'"

step "addresses, names and a disk arrive"
give_address $one
give_address $two
start_name_service $three
for address in "${nodes[@]}"; do
    await "$address" "the node does not return" "systemctl is-active toystored multi-user.target && toystore members | grep $address:3001"
    await "$address" "the node is not at its address" "ss -ltnp | grep '$address:3001 .*toystored'"
done
files_are_there $one "the mount beside a node does not return"
files_are_there $client "the client's mount does not return"
await $client "a service that needs the mount does not start" systemctl is-active reader
on $one 'ss -ltn | grep -q 0.0.0.0:443' || fail "the service cannot listen on port 443"
plug_disk $two hdd1
await $two "the late disk is not used" "toystore disks | grep '/hdd1 .* ok '"
await $two "the dead disk is not reported" "toystore disks | grep '/hdd2 .* absent '"

step "a disk that is mounted, and fails every call"
on_each "exec 9<>/dev/fuse && mount -i -t fuse -o fd=9,rootmode=40000,user_id=0,group_id=0,allow_other dead /var/lib/toystore/hdd2" $two
on_each 'timeout 90 systemctl restart toystored' $two
plug_disk $two hdd2
on_each 'systemctl stop /var/lib/toystore/hdd2 && systemctl start /var/lib/toystore/hdd2' $two
all_is_well "the cluster does not recover"

on_each 'toystore status --wait 90 && systemctl start toystore-backup' $client

step "a mount that starts while its machine's node is down"
on_each 'systemctl stop toystored && systemctl restart /mnt/toy && timeout 90 systemctl start toystored' $one

step "an upgrade while SQLite writes on two machines"
cp "$top/tests/system/handover/inserts.py" "$work"
sql() { on $one "python3 -c \"import sqlite3; print(*sqlite3.connect('/mnt/toy/db').execute('$1').fetchone() or ())\""; }
has_rows_of_both() { [ "$(sql 'select count(distinct writer) from t')" = 2 ]; }
sql 'create table t(writer, n)' || die "no database"
# A user's own cluster, mounted at an awkward path, which root cannot enter.
as_user="setpriv --reuid 1000 --regid 1000 --clear-groups env HOME=/home/user"
toystore secret >"$work/secret"
on_each "mkdir -p '/home/user/my 1st' && install -m 600 /run/work/secret /home/user && chown -R 1000:1000 /home/user &&
    chmod 666 /dev/fuse && systemd-run --quiet $as_user mount.toystore -f '/home/user/my 1st' \
    --host 127.0.0.9 --secret-file /home/user/secret" $client
await $client "a user cannot mount" "$as_user test -e '/home/user/my 1st/.toystore/status'"
for address in $one $client; do
    on "$address" "ln -s /mnt/toy/db /run/db-$address && systemd-run --quiet --unit inserts --remain-after-exit \
        --property StandardOutput=file:/run/rows python3 /run/work/inserts.py /run/db-$address /run/enough"
done
wait_for 90 has_rows_of_both || die "SQLite does not write"
reader=$(on $client systemctl show --value -p MainPID reader)
for address in "${all[@]}"; do
    on_each 'DEBIAN_FRONTEND=noninteractive dpkg --install /run/work/next/*.deb && toystore status --wait 90' "$address"
done
on $client "$as_user grep -qF '$next_version' '/home/user/my 1st/.toystore/status'" || fail "a user's mount keeps its version"
on_each "$as_user fusermount3 -u '/home/user/my 1st'" $client
rows=0
for address in $one $client; do
    on "$address" "grep -qF '$next_version' /mnt/toy/.toystore/status" || fail "$address: the mount keeps its version"
    on_each 'mount -o remount,restart /mnt/toy && touch /run/enough' "$address"
    await "$address" "SQLite has failed" test -s /run/rows
    rows=$((rows + $(on "$address" cat /run/rows)))
done
[ "$(sql 'select count(*), max(n) from t') $(sql 'pragma integrity_check')" = "$rows $rows ok" ] || fail "rows are missing"
[ "$(on $client systemctl show --value -p MainPID reader)" = "$reader" ] || fail "the upgrade has restarted a service"

step "killed mounts"
for address in $one $client; do
    on "$address" "systemd-run --quiet flock /mnt/toy/lock-$address sh -c 'touch /run/locked; sleep infinity'"
    await "$address" "cannot take a lock" test -e /run/locked
done
reader=$(on $client systemctl show --value -p MainPID reader)
on_each 'systemctl kill --signal KILL /mnt/toy' $one $client
for address in $one $client; do
    files_are_there "$address" "a killed mount does not return"
    # A dead mount that is not replaced at its address keeps its locks for 70 s.
    on "$address" flock --wait 40 "/mnt/toy/lock-$address" true || fail "$address: a killed mount keeps its locks"
done
await $client "a service that needs the mount keeps its dead files" \
    "systemctl is-active reader && [ \$(systemctl show --value -p MainPID reader) != $reader ]"

step "unmount"
marker=/run/toystore-mounts/mnt/toy/.process
on_each 'systemctl stop /mnt/toy' $client
await $client "the supervisor does not notice the unmount" "! pgrep --exact --full 'flock 9'"
# As a mount ends whose node has failed.
on_each "echo 'a failure' > $marker && umount --lazy /mnt/toy" $one
files_are_there $one "a mount that has failed does not return"
all_is_well "the cluster is not well at the end"
# Each restart of a node delays the new protocol version, which the check needs.
await $one "toystore check fails" toystore check
[ "$(on $client systemctl is-active /mnt/toy)" = inactive ] || fail "an intended unmount is undone"

step "shutdown and purge"
# A shutdown that stops short of ending systemd and the journal.
printf '[Unit]\nDefaultDependencies=no\nRequires=shutdown.target umount.target\nAfter=shutdown.target umount.target\n' \
    >"$(root_of $one)/etc/systemd/system/stopped.target"
on_each 'timeout 90 systemctl start stopped.target && journalctl --sync' $one
order=$(on $one journalctl --output cat | grep -oE '^(Unmounted mnt-toy|Stopping toystored)' | tail -n 2 | xargs)
[ "$order" = "Unmounted mnt-toy Stopping toystored" ] || fail "the order of a shutdown: $order"
on_each 'systemctl enable --now toystore-backup.timer && dpkg --purge toystore' $two $client
for address in $two $client; do
    left=$(on "$address" "systemctl list-units --no-legend 'toystore*'; find /etc/systemd -name 'toystore*'")
    [ -z "$left" ] || fail "$address: a purge leaves $left"
done
step "done"
