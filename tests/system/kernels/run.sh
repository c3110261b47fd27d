#!/usr/bin/env bash
# run.sh KERNEL TEST...: runs system tests in a QEMU guest with one of Debian's kernels.
#
#   KERNEL  default, newest, exec_lock or the name of a package; see prepare.sh. TOYSTORE_KERNEL overrides it.
#   TEST    exec, coherence, or a script below tests/system with its arguments, such as 'coherence/run.sh 7 8'
#
# The guest has no network. It sees this machine's files read-only, and works on a disk of its own.
set -euo pipefail
: "${BUILD:?BUILD must name the build directory}"
here=$(cd "$(dirname "$0")" && pwd)
declare -A commands=([exec]=mount/exec.sh [coherence]='coherence/run.sh --sequences 10 0 1 2 3')

for tool in qemu-system-x86_64 busybox cpio mke2fs apt-get; do
    command -v $tool >/dev/null || { echo "SKIP: $tool is not installed" >&2 && exit 77; }
done
[ "$(uname -m)" = x86_64 ] || { echo "SKIP: the guest runs the programs of an x86-64 machine" >&2 && exit 77; }
kernel=$(bash "$here/prepare.sh" "${TOYSTORE_KERNEL:-${1:?name a kernel}}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The initramfs has busybox, the kernel's modules, and the script for the real root.
mkdir -p "$work"/initramfs/{bin,dev,host}
cp -r "$kernel/modules" "$work/initramfs"
install -m 755 "$here/guest_init" "$work/initramfs/init"
cp "$(command -v busybox)" "$work/initramfs/bin"
{ ldd "$work/initramfs/bin/busybox" 2>/dev/null || true; } | sed -n 's,^[^/]*\(/[^ ]*\).*,\1,p' |
    xargs -r cp -L --parents -t "$work/initramfs"
{
    printf 'export BUILD=%q PATH=%q\ncd %q\n' "$(realpath "$BUILD")" "$PATH" "${here%/*}"
    for name in "${@:2}"; do
        echo "echo '== ${commands[$name]:-$name}' && bash ${commands[$name]:-$name} || failed=1; echo \"at \$SECONDS s\""
    done
    # shellcheck disable=SC2016 # the guest expands it
    echo '[ -n "${failed:-}" ] || echo "all tests have passed in the guest"'
} >"$work/initramfs/tests"
(cd "$work/initramfs" && find . | cpio -o -H newc --quiet) >"$work/initrd"
mke2fs -q -t ext4 -O ^has_journal "$work/disk" 8G >/dev/null

# Emulation is the same on every machine, and some have a /dev/kvm that cannot run these kernels.
qemu-system-x86_64 -accel tcg -smp 2 -m 2G -nodefaults -nic none -display none -no-reboot -serial stdio \
    -kernel "$kernel/vmlinuz" -initrd "$work/initrd" \
    -append 'console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests' \
    -virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap \
    -drive "file=$work/disk,format=raw,if=virtio,cache=unsafe" </dev/null | tee "$work/console"
grep -q '^all tests have passed in the guest' "$work/console"
