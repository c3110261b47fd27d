# shellcheck shell=bash
# Source this instead of ../lib.sh, after setting `needs` to the programs that the test cannot do without, and
# `prepares` to the argument of prepare.sh, if any.
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
shipped=$(realpath "$here/../../../fs/containers")
built=${BUILD:?BUILD must name the build directory}/containers
export shipped built PYTHONDONTWRITEBYTECODE=1

if [ -z "${TOYSTORE_IN_NAMESPACE:-}" ]; then
    [ "$(id -u)" = 0 ] || { echo "SKIP: only root can run programs as other users" && exit 77; }
    for program in jq ${needs:-} ${prepares:+mmdebstrap}; do
        command -v "$program" >/dev/null || { echo "SKIP: $program is not in PATH" && exit 77; }
    done
    if [ "${prepares:-}" = guest ] && [ "$(uname -m)" != x86_64 ]; then
        echo "SKIP: the guest needs an x86-64 host" && exit 77
    fi
    [ -z "${prepares:-}" ] || bash "$here/prepare.sh" "$prepares" || exit 1
fi
# shellcheck source=tests/system/lib.sh
. "$here/../lib.sh"

# prints TEXT COMMAND...: the command's output is exactly TEXT.
prints() {
    local got
    got=$("${@:2}")
    [ "$got" = "$1" ] || { echo "'$got' instead of '$1'" && return 1; }
}
