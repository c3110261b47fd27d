#!/usr/bin/env bash
# prepare.sh KERNEL: downloads one of Debian's kernels into $BUILD/kernels, unless it is there, and prints its
# directory. That has vmlinuz, and the modules that the guest needs, named in the order of loading. KERNEL is one of:
#
#   default    the kernel that linux-image-amd64 depends on
#   newest     the highest version in apt's sources
#   exec_lock  Linux 6.1.187, in which an exec closes files with a lock that the links in /proc/PID need
#   PACKAGE    that package. The cloud flavour does not work, because it lacks the file system 9p.
set -euo pipefail
top=$(realpath "$(dirname "$0")/../../..")
# shellcheck source=fs/setup.sh
. "$top/fs/setup.sh"

case $1 in
default) package=$(apt-cache depends linux-image-amd64 | sed -n 's/^ *Depends: \(linux-image-.*\)/\1/p') || true ;;
newest)
    package=$(apt-cache pkgnames linux-image- | grep -E '^linux-image-[0-9]+\.[0-9]+\.[0-9]+[^-]*(-[0-9]+)?-amd64$' |
        sort -V | tail -n 1) || true
    ;;
exec_lock)
    package=linux-image-6.1.0-53-amd64
    apt-cache show "$package" &>/dev/null || { echo "SKIP: apt's sources lack $package" >&2 && exit 77; }
    ;;
*) package=$1 ;;
esac
[ -n "$package" ] || setup_die "apt knows no kernel '$1'; run apt-get update"
out=$(realpath "$BUILD")/kernels/$package
lock_build "$out" >&2
[ ! -e "$out/vmlinuz" ] || { echo "$out" && exit; }

stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
cd "$stage"
apt-get download "$package" >log 2>&1 || setup_die "cannot download $package: $(tail -n 1 log)"
dpkg-deb --extract ./*.deb root

declare -A added=()
# add_module NAME: adds it after its dependencies. A module that has no file is built in.
add_module() {
    local file dependency
    file=$(find root -name "${1//[-_]/[-_]}.ko*" -print -quit)
    [ -n "$file" ] && [ -z "${added[$file]:-}" ] || return 0
    xz --decompress --force --stdout "$file" >"$1.ko"
    for dependency in $(tr '\0' '\n' <"$1.ko" | sed -n 's/^depends=//p' | tr , ' '); do
        add_module "$dependency"
    done
    added[$file]=1
    mv "$1.ko" "$out/modules/$((100 + ${#added[@]}))-$1.ko"
}

[ -n "$(find root -name '9p.ko*')" ] || setup_die "$package has no module 9p; name a package without 'cloud'"
rm -rf "$out/modules"
mkdir "$out/modules"
for name in virtio_pci virtio_blk 9pnet_virtio 9p crc32c_generic ext4 fuse; do add_module $name; done
mv root/boot/vmlinuz-* "$out/vmlinuz"
echo "$out"
