#!/usr/bin/env bash
# prepare.sh image|guest: builds what the container tests need into $BUILD/containers, unless it is up to date.
# It downloads packages, so the tests run it before they enter their namespaces.
#
#   image   toystore.deb, from the programs in $BUILD, and image.tar, from fs/image
#   guest   that, and a virtual machine with Docker and containerd: guest.ext4, vmlinuz and initrd.img
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
top=$(realpath "$here/../../..")
# shellcheck source=fs/setup.sh
. "$top/fs/setup.sh"
# shellcheck source=fs/containers/bootstrap.sh
. "$top/fs/containers/bootstrap.sh"
out=$(realpath "$BUILD")/containers
lock_build "$out"
stage=$(mktemp -d)
trap 'rm -rf --one-file-system "$stage"' EXIT

build_image() {
    mkdir "$stage/programs" "$stage/image"
    cp "${programs[@]}" "$stage/programs"
    mv "$(REAL_DEPENDS=1 bash "$here/../boot/package.sh" "$top" "$stage/programs" "$stage")" "$out/toystore.deb"
    local image expected
    image=$(PACKAGE=$out/toystore.deb "$top/fs/image" "$stage/image")
    expected=$(dpkg-deb --show --showformat "toystore_\${Version}_\${Architecture}.tar" "$out/toystore.deb")
    [ "$image" = "$stage/image/$expected" ] && [ "$(ls -A "$stage/image")" = "$expected" ] ||
        setup_die "FAIL: fs/image prints '$image', and writes: $(ls -A "$stage/image")"
    mv "$image" "$out/image.tar"
}

build_guest() {
    local packages=linux-image-cloud-amd64,kmod,iproute2,iptables,socat,mount,procps,curl,acl
    packages+=,docker.io,docker-compose,containerd,containernetworking-plugins
    mkdir -p "$stage/files/etc/initramfs-tools/conf.d"
    printf 'MODULES=list\nCOMPRESS=gzip\nCOMPRESSLEVEL=1\n' >"$stage/files/etc/initramfs-tools/conf.d/small"
    printf '%s\n' virtio_pci virtio_blk ext4 >"$stage/files/modules"
    # shellcheck disable=SC2016 # the shell of the hook expands $1
    (cd "$stage/files" && bootstrap "$stage/root" --include="$packages,$(dependencies_of "$out/toystore.deb")" \
        --essential-hook='sync-in etc /etc' --essential-hook='mkdir -p "$1/usr/share/initramfs-tools/modules.d"' \
        --essential-hook='upload modules /usr/share/initramfs-tools/modules.d/guest') >"$out/guest.log" 2>&1 ||
        setup_die "mmdebstrap failed; see $out/guest.log"
    install -m 755 "$here/guest_init" "$stage/root/guest_init"
    mv "$stage"/root/boot/vmlinuz-* "$out/vmlinuz"
    mv "$stage"/root/boot/initrd.img-* "$out/initrd.img"
    rm -f "$out/guest.ext4"
    mke2fs -q -t ext4 -d "$stage/root" "$out/guest.ext4" 8G
}

# update NAME FILE...: runs build_NAME if the files have changed since its last run.
update() {
    local sum
    sum=$(cat "${@:2}" | sha256sum)
    [ "$sum" != "$(cat "$out/$1.sum" 2>/dev/null)" ] || return 0
    rm -f "$out/$1.sum"
    "build_$1"
    echo "$sum" >"$out/$1.sum"
}

programs=("$BUILD"/{fs/toystored,fs/mount.toystore,fs/cli/toystore})
update image "${programs[@]}" "$top"/fs/{image,package,containers/bootstrap.sh,containers/toystore*,containers/provision/*,service/*}
[ "$1" = image ] || update guest "$0" "$here/guest_init" <(dependencies_of "$out/toystore.deb")
