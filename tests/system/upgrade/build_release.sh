#!/usr/bin/env bash
# build_release.sh BUILD [PROTOCOL]: builds the three programs of the release with this protocol version from this
# repository's history, unless BUILD has them already, and prints their directory. PROTOCOL may be "previous", the
# last one before PROTOCOL_HIGH. Without it, all releases below are built. Exits with 77 in a checkout without history.
# OPTIMIZATION is the compiler's level. It is 0 by default, which builds fastest.
set -u
releases=([1]=3154f3d4ad79ea505ce7a4d59224491eb95c9de2 [3]=ce6c5796cbd994caeec3643ffc45588b90342be5
    [4]=d7de0375f6166b0b43cf88bf71710d2be0de7774 [5]=c23a15547469b437c0793d33a3e0af0834fa1368
    [6]=1b805b21a39527c292e1f039585d590b3e631075 [7]=95fcf4e7156510c3a25f1feaf07cd9724c1484ee
    [8]=5ca8bd4e500a14e08a18d2bb842ea0b119559cf2)
if [ $# = 1 ]; then
    for protocol in "${!releases[@]}"; do "$0" "$1" "$protocol" || exit; done
    exit
fi
top=$(realpath "$(dirname "$0")/../../..")
newest=$(sed -n 's/^#define PROTOCOL_HIGH //p' "$top/node/wire/messages.h")
release=${releases[${2/previous/$((newest - 1))}]:?no release has protocol version $2}
# shellcheck source=/dev/null
. "$top/fs/setup.sh"
directory=$(realpath "$1")/release-${release:0:8}

lock_build "$directory" >&2
if [ ! -d "$directory/bin" ]; then
    if ! git -C "$top" cat-file -e "$release^{commit}" 2>/dev/null; then
        echo "SKIP: this checkout has no history" >&2
        exit 77
    fi
    rm -rf "$directory"/{source,build}
    mkdir "$directory/source"
    git -C "$top" archive "$release" meson.build fs include man node | tar -x -C "$directory/source" ||
        setup_die "cannot extract $release"
    programs=(fs/toystored fs/mount.toystore fs/cli/toystore)
    [ "$2" != 1 ] || programs[0]=node/toystored
    # The compilers of those releases zeroed a whole union in an initializer, as clang still does.
    zero_unions=-fzero-init-padding-bits=unions
    ${CC:-cc} $zero_unions -fsyntax-only -x c /dev/null 2>/dev/null || zero_unions=
    # Without auto_features, the release's tests are not configured.
    CCACHE_DISABLE=1 top=$directory/source targets=${programs[*]} build "$directory/build" \
        -Dauto_features=disabled -Dbuildtype=plain -Dwarning_level=0 \
        "-Dc_args=-O${OPTIMIZATION:-0} -w -pipe $zero_unions" >&2
    mkdir -p "$directory/bin.new"
    mv "${programs[@]/#/$directory/build/}" "$directory/bin.new" &&
        mv "$directory"/bin{.new,} || exit 1
    rm -rf "$directory"/{source,build}
fi
echo "$directory/bin"
