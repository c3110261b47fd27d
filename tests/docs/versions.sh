#!/usr/bin/env bash
# versions.sh SOURCE: the table in PROTOCOL 8 says which protocol version allows what, as allows.def does.
# The manual has a row for each version under "Upgrade", and names none elsewhere.
cd "$1" || exit 1
if grep -niE '(^|[^-])protocol (versions? )?[0-9]' README.md man/*.md man/*.[178]; then
    echo 'move these remarks into the table under "Upgrade" in man/operations.md'
    exit 1
fi
while read -r version; do
    sed -n '/^### Protocol versions$/,/^##/p' man/operations.md | grep -q "^| $version | " ||
        { echo "man/operations.md has no upgrade steps for protocol version $version" && exit 1; }
done < <(sed -n 's/^ALLOWS([A-Z_]*, \([0-9]*\), .*/\1/p' node/wire/allows.def | sort -u)
table=$(sed -n '/^| version | allows |$/,/^$/s/^| \([0-9]*\) | \(.*\) |$/\1 \2/p' node/PROTOCOL.md | grep -v '^1 ')
defined=$(sed -n 's/^ALLOWS([A-Z_]*, \([0-9]*\), "\(.*\)")$/\1 \2/p' node/wire/allows.def)
[ -n "$defined" ] && diff <(echo "$defined") <(echo "$table")
