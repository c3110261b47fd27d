#!/usr/bin/env bash
# package.sh SOURCE PROGRAMS DIR: runs fs/package of the tree SOURCE with the three programs that are in the
# directory PROGRAMS, and prints the path of the package. Nothing is compiled: stand-ins replace the build.
# tests/system/platform/package.sh tests the package with a real build.
# With REAL_DEPENDS=1 the package names the libraries that it needs, which takes some seconds.
set -eu
source=$(realpath "$1") PROGRAMS=$(realpath "$2")
export PROGRAMS
tree=$(mktemp -d "$3/tree.XXXXXX")
mkdir "$tree/fs"
cp "$source/fs/package" "$tree/fs"
ln -s "$source/fs/service" "$tree/fs"
ln -s "$source"/{LICENSE,meson.build} "$tree"
# The script that prints the version is at node/release in earlier releases.
release=node/system/release
[ -e "$source/$release" ] || release=node/release
mkdir -p "$tree/${release%/*}"
printf '#!/bin/sh\nexec "%s" "$@"\n' "$source/$release" >"$tree/$release"
chmod +x "$tree/$release"
cat >"$tree/fs/setup.sh" <<'END'
setup_die() { echo "$*" >&2; exit 1; }
install_packages() { :; }
build() { :; }
dpkg-shlibdeps() { # the last argument names the library, which is not installed here
    if [ -n "${REAL_DEPENDS:-}" ]; then command dpkg-shlibdeps "${@:1:$#-1}"; else echo shlibs:Depends=libc6; fi
}
dpkg-deb() { command dpkg-deb -Znone "$@"; }
meson() {
    if [ "$1" = introspect ]; then
        sed -n "s/^  version: '\(.*\)',\$/{\"version\": \"\1\"}/p" "$top/meson.build"
        return
    fi
    local usr=${*: -1}/usr
    install -D --strip -t "$usr/sbin" "$PROGRAMS"/{toystored,mount.toystore}
    install -D --strip -t "$usr/bin" "$PROGRAMS/toystore"
    ln -s mount.toystore "$usr/sbin/mount.fuse.toystore"
    mkdir -p "$usr/share/man"
}
END
"$tree/fs/package" "$3"
