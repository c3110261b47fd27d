#!/usr/bin/env bash
# release.sh SOURCE: node/release names the commit, and its package versions sort in commit order.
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

mkdir -p "$work/tree/node"
cp "$1/meson.build" "$1/.gitattributes" "$work/tree"
# If SOURCE is an unpacked archive, its script names that archive's commit.
sed "s/^archived=.*/archived='\$Format:%H %ct\$'/" "$1/node/release" >"$work/tree/node/release"
cd "$work/tree" && chmod +x node/release || exit 1
number=$(node/release program)
[[ $number =~ ^[0-9]+\.[0-9]+\.[0-9]+$ ]] || fail "without git: $number"
[ "$(node/release package)" = "$number" ] || fail "the package without git: $(node/release package)"
before 0.1.0 "$number"

# Ten commits in one second, one by a clock that is behind, and a later one.
git init -q && git add -A || exit 1
previous=$number
for seconds in 1700000000{,,,,,,,,,} 1600000000 1700000001; do
    commit "$seconds"
    before "$previous" "$(node/release package)"
    previous=$(node/release package)
done
version=$number+g$(git rev-parse HEAD | cut -c1-8)
[ "$(node/release program)" = "$version" ] || fail "$(node/release program) is not $version"
echo >>meson.build
[ "$(node/release program)" = "$version.dirty" ] || fail "with changes: $(node/release program)"
before "$previous" "$(node/release package)"
git checkout -q meson.build

commit 1700000002
git clone -q --depth 1 "file://$PWD" shallow
mkdir archive && git archive HEAD | tar -x -C archive
for copy in shallow archive; do
    [ "$($copy/node/release program)" = "$(node/release program)" ] || fail "$copy: $($copy/node/release program)"
    before "$previous" "$($copy/node/release package)"
done
mkdir plain && cp -r node meson.build plain
[ "$(plain/node/release program)" = "$number" ] || fail "a copy has the commit of the repository around it"
exit $failures
