#!/usr/bin/env bash
# Follows the upgrade guide with the packages: from the previous release to this one under a hold, back,
# forward again, and past the point of no return. At each stage, rollback.py verifies all earlier data and uses the
# features again. A program keeps a locked file open throughout. A fourth node joins under the hold, and the machine
# `far` is a second cluster, which receives a mirror.
# shellcheck source=tests/system/boot/machines.sh
. "$(dirname "$0")/machines.sh"
one=10.0.0.1 two=10.0.0.2 three=10.0.0.3 four=10.0.0.4 client=10.0.0.5 far=10.0.0.6
all=("$client" "$one" "$two" "$three" "$four" "$far")
conf=/etc/toystore/toystored.conf

await() { wait_for 180 on "$1" "$2" || die "$1: $2"; }
is_well() { await "$1" 'toystore status --wait 30'; }

# install_everywhere old|new
install_everywhere() {
    local address version
    version=$("$work/$1/toystored" --version)
    for address in "${all[@]}"; do
        must "$address" "apt-get install -y --allow-downgrades /run/work/$1/*.deb"
        is_well $one
    done
    is_well $far
    for address in $one $far; do
        await "$address" "toystore members | grep alive >/run/members && ! grep -vF '${version#* }' /run/members"
    done
}

stage() { # NAME
    echo "== $SECONDS s: $1"
    on $client "cd /run/work && python3 -B rollback.py $one $far $1" || die "the stage $1"
    must $one 'diff -r --no-dereference /run/work/model /mnt/toy/data'
    must $client "echo $1 >/run/lines"
    await $one "tail -n 1 /mnt/toy/open | grep -x $1"
    must $one 'flock --nonblock --conflict-exit-code 0 /mnt/toy/open false'
    for address in $one $far; do
        is_well "$address"
        must "$address" 'toystore check && toystore losses'
    done
}

make_release_package previous
make_package
cp "$top"/tests/system/{boot/rollback.py,s3/s3client.py,s3/copies/{buckets,sites}.py} "$work"
for address in "${all[@]}"; do new_machine "$address" "machine${address##*.}"; done
for address in "${all[@]}"; do
    give_address "$address"
    boot "$address"
    must "$address" "rm -rf /etc/apt/{sources.list,sources.list.d/*,apt.conf.d/*} && dpkg --install /run/work/old/*.deb"
    [ "$address" = $client ] || must "$address" "printf 'partitions = 32\ns3 = 0.0.0.0:9000\n' >>$conf"
done
follow deployment.md "Install with systemd" '0[1-4]' # the old release has no setting for the quorum
for address in $four $client $far; do
    must $one "ssh $address install -m 640 -g toystore /dev/stdin /etc/toystore/secret </etc/toystore/secret"
done
must $far "echo 'host = $far' >>$conf && systemctl enable --now toystored && touch /etc/toystore/hold-upgrade"
instead_on="$one $client" follow deployment.md "Mount at boot (fstab)"
must $client "mkfifo /run/lines && mkdir /mnt/delegate && mount.toystore /mnt/delegate --seed $one -o delegate"
must $client "mkdir /mnt/far && mount.toystore /mnt/far --seed $far -o acl"
must $client "systemd-run sh -c 'exec <>/run/lines >>/mnt/toy/open; flock 1; exec cat'"
stage old

follow upgrade.md "Upgrade a cluster" 01
install_everywhere new
follow upgrade.md "Upgrade a cluster" 02
must $four "echo 'seed = $one' >>$conf && systemctl enable --now toystored"
await $one "toystore status --wait 30 2>&1 | grep '4 of 4 nodes'"
must $one 'toystore config stripe 2 && toystore class data/coded coded'
is_well $one
stage held
cut_power $two
give_address $two
boot $two
is_well $two
follow upgrade.md "Upgrade a cluster" 02

install_everywhere old
cp -L "$work/new/toystore" "$work/toystore-new"
must $one "/run/work/toystore-new upgrade --json | grep '\"state\": \"held\".*\"can_roll_back\": true'"
stage back
install_everywhere new
stage again

follow upgrade.md "Upgrade a cluster" 02
follow upgrade.md "Finish the upgrade"
must $client 'cd /mnt/far && toystore upgrade --finish'
must $three 'test -e /etc/toystore/hold-upgrade && systemctl restart toystored'
is_well $three
stage finished
must $client 'toystore rm -r /mnt/toy/copy-held'
