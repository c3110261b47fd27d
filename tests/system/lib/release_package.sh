# shellcheck shell=bash
# Source this after lib.sh.
: "${work:?}" "${top:?}"

# make_release_package PROTOCOL: builds the package of that release (build_release.sh), as $work/old/*.deb.
make_release_package() {
    local programs release
    programs=$("$top/tests/system/upgrade/build_release.sh" "$BUILD" "$1") || exit
    release=$(basename "$(dirname "$programs")")
    mkdir "$work/old"
    ln -s "$programs"/* "$work/old"
    git -C "$top" archive "${release#release-}" LICENSE meson.build fs/package fs/service node | tar -x -C "$work/old"
    "$top/tests/system/boot/package.sh" "$work/old" "$programs" "$work/old" >"$work/package.log" 2>&1 || die "no old package"
}
