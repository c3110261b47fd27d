#!/usr/bin/env bash
# release.sh SOURCE: node/system/release names the commit, and its package versions sort in commit order.
set -u
work=$(mktemp -d) && trap 'rm -rf "$work"' EXIT
failures=0
fail() {
    echo "$*"
    failures=1
}
before() { dpkg --compare-versions "$1" lt "$2" || fail "$1 does not sort before $2"; }
export GIT_CONFIG_GLOBAL=/dev/null GIT_{AUTHOR,COMMITTER}_{NAME,EMAIL}=test
commit() { GIT_COMMITTER_DATE="@$1 +0000" git commit -q --allow-empty -m "at $1"; }

mkdir -p "$work/tree/node/system"
cp "$1/meson.build" "$1/.gitattributes" "$work/tree"
# If SOURCE is an unpacked archive, its script names that archive's commit.
sed "s/^archived=.*/archived='\$Format:%H %ct\$'/" "$1/node/system/release" >"$work/tree/node/system/release"
cd "$work/tree" && chmod +x node/system/release || exit 1
number=$(node/system/release program)
[[ $number =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || fail "without git: $number"
[ "$(node/system/release package)" = "$number" ] || fail "the package without git: $(node/system/release package)"
before 0.1.0 "$number"

# Ten commits in one second, one by a clock that is behind, and a later one.
git init -q && git add -A || exit 1
previous=$number
for seconds in 1700000000{,,,,,,,,,} 1600000000 1700000001; do
    commit "$seconds"
    before "$previous" "$(node/system/release package)"
    previous=$(node/system/release package)
done
version=$number+g$(git rev-parse HEAD | cut -c1-8)
[ "$(node/system/release program)" = "$version" ] || fail "$(node/system/release program) is not $version"
echo >>meson.build
[ "$(node/system/release program)" = "$version.dirty" ] || fail "with changes: $(node/system/release program)"
before "$previous" "$(node/system/release package)"
git checkout -q meson.build

commit 1700000002
git clone -q --depth 1 "file://$PWD" shallow
mkdir archive && git archive HEAD | tar -x -C archive
for copy in shallow archive; do
    [ "$($copy/node/system/release program)" = "$(node/system/release program)" ] || fail "$copy: $($copy/node/system/release program)"
    before "$previous" "$($copy/node/system/release package)"
done
mkdir plain && cp -r node meson.build plain
[ "$(plain/node/system/release program)" = "$number" ] || fail "a copy has the commit of the repository around it"
exit $failures
