#!/usr/bin/env bash
# old_guides.sh PROTOCOL [TEST...]: follows the procedures of that release's guides with today's programs. The release's own tests
# of its guides do this on simulated machines, and compare exit statuses and output with those that it has documented.
set -u
here=$(realpath "$(dirname "$0")")
old=$("$here/build_release.sh" "${BUILD:?}" "${1:?usage: old_guides.sh PROTOCOL [TEST...]}") || exit
release=${old%/bin}
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git -C "$here/../../.." archive "${release##*-}" | tar -x -C "$source" || exit
cd "$source/tests/system/manual" || exit

# The one accepted difference; old_scripts/accepted.txt ties it to its text in differences.md.
[ "$1" != 5 ] || sed -i 's/toystore remove 10.0.0.2 --force --no-wait/& --accept-loss/' "$source/man/operations.md"
# With --force, no release replaces a node before it has noticed the node's end.
sed -i '/^destroy_machine 10.0.0.3$/a wait_for 60 sh -c "ssh 10.0.0.1 toystore members | grep 10.0.0.3 | grep -w dead" || die "not dead"' replace.sh

tests=("${@:2}")
[ $# -gt 1 ] || mapfile -t tests < <(grep '^foreach' meson.build | grep -o "'[a-z_]*'" | tr -d "'")
status=$((${#tests[@]} == 0))
for test in "${tests[@]}"; do
    bash "$test.sh" </dev/null
    case $? in
    0) echo "followed: $test" ;;
    77) exit 77 ;;
    *) echo "FAIL: the release's test $test" && status=1 ;;
    esac
done
exit $status
