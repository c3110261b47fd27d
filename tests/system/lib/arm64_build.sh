# shellcheck shell=bash
# Cross-compiles toystore for arm64 on Debian, to run under qemu-user. Source fs/setup.sh first.
#
# Everything stays in one directory: the host gets no dpkg architecture and no binfmt handler.
#
#   sysroot/   Debian's arm64 libraries, from the host's mirror
#   build/     the meson build directory
#   bin/       a script for each program, which runs it under qemu-user

# Unpacks the libraries beside the system: not all of them can be installed with the native ones.
# Fails if the mirror does not provide them.
arm64_fetch_libraries() { # DIRECTORY
    local libraries package sysroot=$1/sysroot state=$1/apt
    local apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o APT::Sandbox::User=root
        -o "Dir::State=$state" -o "Dir::State::status=$state/status" -o "Dir::Cache=$state")
    mapfile -t libraries < <(awk '/^lib.*-dev/ && (NF == 1 || $2 == "test") { print $1 }' "${top:?}/fs/packages")
    [ "$(cat "$sysroot/.complete" 2>/dev/null)" != "${libraries[*]}" ] || return 0
    mkdir -p "$state/lists/partial" "$state/archives/partial" "$sysroot/usr/lib"
    touch "$state/status"
    ln -sfn usr/lib "$sysroot/lib"
    "${apt[@]}" update && "${apt[@]}" install -y --download-only --no-install-recommends "${libraries[@]}" || return
    for package in "$state"/archives/*.deb; do
        dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$sysroot" || return
    done
    rm -r "$state"
    echo "${libraries[*]}" >"$sysroot/.complete"
}

# Builds the programs, incrementally, after arm64_fetch_libraries. Ends the script if that fails.
arm64_build_programs() { # DIRECTORY
    local program sysroot=$1/sysroot
    local lib=$sysroot/usr/lib/aarch64-linux-gnu
    # Not qemu's -L: it would also turn an open of "/" into one of the sysroot.
    # The processor is that of small boards. The default one has pointer authentication, which is slow to emulate.
    local emulator=(qemu-aarch64 -cpu cortex-a53 "$lib/ld-linux-aarch64.so.1" --library-path "$lib")
    cat >"$1/cross.new" <<END
[binaries]
# Debian's GCC for arm64 is too old, and provides only the linker and the runtime library.
c = ['clang-22', '--target=aarch64-linux-gnu', '--sysroot=$sysroot']
ar = 'aarch64-linux-gnu-ar'
strip = 'aarch64-linux-gnu-strip'
pkg-config = 'pkg-config'
# The name before meson 1.3, as on Debian 12
pkgconfig = 'pkg-config'
exe_wrapper = [$(printf "'%s', " "${emulator[@]}")]
[properties]
sys_root = '$sysroot'
pkg_config_libdir = '$lib/pkgconfig:$sysroot/usr/share/pkgconfig'
[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'aarch64'
endian = 'little'
END
    # A newer file would make meson configure again.
    cmp -s "$1/cross.new" "$1/cross.ini" || cp "$1/cross.new" "$1/cross.ini"
    targets=programs build "$1/build" --cross-file "$1/cross.ini" -Dauto_features=enabled -Dwerror=true -Ddebug=false
    unlock_build
    mkdir -p "$1/bin"
    for program in toystored mount.toystore cli/toystore; do
        printf '#!/usr/bin/env bash\nexec %s "$@"\n' "${emulator[*]@Q} ${1@Q}/build/fs/$program" >"$1/bin/${program#*/}"
        chmod +x "$1/bin/${program#*/}"
    done
}
