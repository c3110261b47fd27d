#!/usr/bin/env bash
# Three virtual machines follow man/upgrade.md under verifying writers: from the package of release 0.4.0 to this one
# under a hold, back, forward again, and past the point of no return. No call may fail, and a lock must last.
# shellcheck disable=SC2086 # addresses have no spaces

# shellcheck source=tests/system/machines/cluster.sh
. "$(dirname "$0")/cluster.sh"
# shellcheck source=tests/system/lib/release_package.sh
. "$here/../lib/release_package.sh"

# install_everywhere old|new: one machine at a time. Every node and mount must then run that release.
install_everywhere() {
    local address version
    say "installing the $1 package"
    version=$("$work/$1/toystored" --version)
    for address in "${nodes[@]}"; do
        await $one 'toystore status --wait 60'
        package=$1 install_package "$address"
        writers_go_on
    done
    await $one "toystore members | grep alive >/run/members && [ \$(grep -cF '${version#* }' /run/members) = 5 ]"
    must $two 'flock --nonblock --conflict-exit-code 0 /mnt/toy/lock false'
    verify_everything
}

# The release's package is optimized. Without that, its nodes saturate emulated processors.
mkdir -p "$BUILD/optimized"
BUILD=$BUILD/optimized OPTIMIZATION=2 make_release_package 8
cp "$work"/old/*.deb "$work/files/old.deb"
ln -s "$BUILD/fs" "$work/new"
# After each refuted suspicion, release 0.4.0 compares all partitions. On emulated machines, that load causes the next
# suspicion. Even an idle node's work for 1,024 partitions can take half of such a processor.
if [ "$accelerator" = tcg ]; then package=old deploy 5000 64; else package=old deploy; fi
must $one 'systemd-run flock /mnt/toy/lock sleep infinity'

follow upgrade.md "Upgrade a cluster" 01
install_everywhere new
follow upgrade.md "Upgrade a cluster" 02
install_everywhere old
all_is_well
install_everywhere new
follow upgrade.md "Finish the upgrade"
end_cluster
