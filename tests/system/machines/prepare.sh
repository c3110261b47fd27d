#!/usr/bin/env bash
# Builds what the virtual machines need into $BUILD/machines, unless it is up to date: the package toystore.deb from the
# programs in $BUILD, and a Debian system without that package, as root.ext4, vmlinuz and initrd.img.
# It downloads packages, so the tests run it before they enter their namespaces.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
top=$(realpath "$here/../../..")
# shellcheck source=fs/setup.sh
. "$top/fs/setup.sh"
# shellcheck source=fs/containers/bootstrap.sh
. "$top/fs/containers/bootstrap.sh"
out=$(realpath "$BUILD")/machines
# shellcheck source=tests/system/lib/guest_image.sh
. "$here/../lib/guest_image.sh"

build_system() {
    local packages=systemd-sysv,udev,dbus,apt,e2fsprogs,iproute2,procps,socat,openssh-server,openssh-client,python3,git
    packages+=,nfs-common,nfs-kernel-server,nfs-ganesha,nfs-ganesha-vfs,cifs-utils,samba,samba-vfs-modules
    bootstrap_guest "$packages" --customize-hook="upload $here/configure_guest.sh /configure_guest.sh" \
        --chrooted-customize-hook='sh /configure_guest.sh && rm /configure_guest.sh'
    install -m 600 "$stage/root/root/.ssh/id_ed25519" "$out/ssh_key"
    make_root_disk "$out/root.ext4" 3G
}

update package "${package_sources[@]}"
update system "$0" "$here"/{configure_guest.sh,../lib/guest_image.sh} <(dependencies_of "$out/toystore.deb")
