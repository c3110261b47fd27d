#!/usr/bin/env bash
# packages.sh [DIR]: dpkg installs a package and a later version of it into directories that are there.
# For one that a package brings it renames a directory.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/programs.sh"

install_in() { # DIR
    local version
    mkdir -p "$1/debian/usr/share/sample"
    for version in 1 2; do
        make_package "$version"
        install_package "$1/debian" >"$work/output" 2>&1 ||
            fail "dpkg -i of version $version in $1: $(tail -n 4 "$work/output")"
        diff -r "$work/package/usr" "$1/debian/usr" || fail "the files of version $version in $1"
    done
}

if ! on_mounts; then
    install_in "$given"
    exit
fi
mount_alone
install_in "$work/alone"
