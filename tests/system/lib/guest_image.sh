# shellcheck shell=bash
# Builds the package and the root disks of QEMU guests into the directory $out, which it locks.
# Source it after fs/setup.sh and fs/containers/bootstrap.sh.
: "${top:?}" "${out:?}"
lock_build "$out"
stage=$(mktemp -d)
trap 'rm -rf --one-file-system "$stage"' EXIT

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
# shellcheck disable=SC2034 # for update
package_sources=("${programs[@]}" "$top"/fs/{package,service/*})

# Builds toystore.deb from the programs in $BUILD.
build_package() {
    local package
    mkdir "$stage/programs"
    cp "${programs[@]}" "$stage/programs"
    package=$(REAL_DEPENDS=1 bash "$top/tests/system/boot/package.sh" "$top" "$stage/programs" "$stage")
    mv "$package" "$out/toystore.deb"
}

# bootstrap_guest PACKAGES [OPTION...]: installs a kernel, the dependencies of toystore.deb and these packages into
# $stage/root. The options are those of mmdebstrap.
bootstrap_guest() {
    local packages
    packages=linux-image-cloud-amd64,kmod,mount,$1,$(dependencies_of "$out/toystore.deb")
    mkdir -p "$stage/files/etc/initramfs-tools/conf.d"
    printf 'MODULES=list\nCOMPRESS=gzip\nCOMPRESSLEVEL=1\n' >"$stage/files/etc/initramfs-tools/conf.d/small"
    printf '%s\n' virtio_pci virtio_blk ext4 >"$stage/files/modules"
    # shellcheck disable=SC2016 # the shell of the hook expands $1
    (cd "$stage/files" && bootstrap "$stage/root" --include="$packages" \
        --essential-hook='sync-in etc /etc' --essential-hook='mkdir -p "$1/usr/share/initramfs-tools/modules.d"' \
        --essential-hook='upload modules /usr/share/initramfs-tools/modules.d/guest' "${@:2}") >"$out/guest.log" 2>&1 ||
        setup_die "mmdebstrap failed; see $out/guest.log"
}

# make_root_disk FILE SIZE: turns $stage/root into that image, vmlinuz and initrd.img.
make_root_disk() {
    mv "$stage"/root/boot/vmlinuz-* "$out/vmlinuz"
    mv "$stage"/root/boot/initrd.img-* "$out/initrd.img"
    rm -f "$1"
    mke2fs -q -t ext4 -d "$stage/root" "$1" "$2"
}
