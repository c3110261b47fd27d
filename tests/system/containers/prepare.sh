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
# shellcheck source=tests/system/lib/guest_image.sh
. "$here/../lib/guest_image.sh"

build_image() {
    build_package
    mkdir "$stage/image"
    local image expected
    image=$(PACKAGE=$out/toystore.deb "$top/fs/image" "$stage/image")
    expected=$(dpkg-deb --show --showformat "toystore_\${Version}_\${Architecture}.tar" "$out/toystore.deb")
    [ "$image" = "$stage/image/$expected" ] && [ "$(ls -A "$stage/image")" = "$expected" ] ||
        setup_die "FAIL: fs/image prints '$image', and writes: $(ls -A "$stage/image")"
    mv "$image" "$out/image.tar"
}

build_guest() {
    bootstrap_guest iproute2,iptables,socat,procps,curl,acl,docker.io,docker-compose,containerd,containernetworking-plugins
    install -m 755 "$here/guest_init" "$stage/root/guest_init"
    make_root_disk "$out/guest.ext4" 8G
}

update image "${package_sources[@]}" "$top"/fs/{image,containers/bootstrap.sh,containers/toystore*,containers/provision/*}
[ "$1" = image ] ||
    update guest "$0" "$here"/{guest_init,../lib/guest_image.sh} <(dependencies_of "$out/toystore.deb")
