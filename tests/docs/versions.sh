#!/usr/bin/env bash
# versions.sh SOURCE: the table in protocol/versions.md#features-by-version says which protocol version allows what,
# as features_by_version.def does.
# The upgrade guide names the current release and its protocol version. The list of differences has the texts that the tests of
# old scripts cite.
# No other page of the manual names a protocol version.
cd "$1" || exit 1
if grep -niE '(^|[^-])protocol (versions? )?[0-9]' README.md man/*.md man/*.[178]; then
    echo 'move these remarks into the section of their release in man/upgrade.md'
    exit 1
fi
release=$(sed -n "s/^  version: '\(.*\)',$/\1/p" meson.build)
newest=$(sed -n 's/^ALLOWS([A-Z_]*, \([0-9]*\), .*/\1/p' node/wire/features_by_version.def | sort -n | tail -n 1)
grep -qF "| $release | $newest |" man/upgrade.md ||
    { echo "man/upgrade.md has no row for release $release with protocol version $newest" && exit 1; }
grep -q "^| [0-9.]* | $((newest - 1)) | .*(#from-" man/upgrade.md ||
    { echo "man/upgrade.md has no section for an upgrade from protocol version $((newest - 1))" && exit 1; }
differences=$(tr -s ' \n' ' ' <tests/system/upgrade/differences.md)
while read -r text; do
    [[ $differences == *"$text"* ]] || { echo "differences.md lacks this text of accepted.txt: $text" && exit 1; }
done < <(grep '^ ' tests/system/upgrade/old_scripts/accepted.txt)
# A description may end with a reference in parentheses, which is a link only in the table.
without_reference() { sed -E 's/ \((\[|section |protocol\/).*\)$//'; }
table=$(sed -n '/^| version | allows |$/,/^$/s/^| \([0-9]*\) | \(.*\) |$/\1 \2/p' node/protocol/versions.md |
    grep -v '^1 ' | without_reference)
defined=$(sed -n 's/^ALLOWS([A-Z_]*, \([0-9]*\), "\(.*\)")$/\1 \2/p' node/wire/features_by_version.def | without_reference)
[ -n "$defined" ] && diff <(echo "$defined") <(echo "$table")
