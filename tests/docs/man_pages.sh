#!/usr/bin/env bash
# man_pages.sh SOURCE: the man pages are well-formed, and say what the tables say: every option,
# every status with its meaning, every method; and no option that does not exist. The service's
# configuration file has a line for each option, too.
set -u
cd "$1" || exit 1
command -v mandoc >/dev/null || { echo "SKIP: mandoc is not installed" && exit 77; }
failures=0
fail() {
    echo "$*"
    failures=$((failures + 1))
}

for page in man/*.[178]; do
    mandoc -T lint -W warning "$page" || fail "$page: mandoc complains"
    grep -q "'${page#man/}'" man/meson.build || fail "$page is not installed"
done

options=$(sed -n 's/^OPTION([a-z0-9_]*, "\([a-z0-9-]*\)",.*/\1/p' include/toystore/options.def)
[ -n "$options" ] || fail "options.def: no options found"
options+=$'\n'$(sed -n 's/^MORE([a-z0-9_]*, "\([a-z0-9-]*\)",.*/\1/p' node/options/program_options.def)
for page in man/toystored.8 man/mount.toystore.8; do
    for option in $options config; do
        grep -qE "^\.It Fl -$option( |$)" "$page" || fail "$page: --$option is missing"
    done
    while read -r option; do
        [[ "$page $option" != "man/mount.toystore.8 root" ]] || continue # the mount's own
        grep -qx "$option" <<<"$options
config" || fail "$page: there is no --$option"
    done < <(sed -n 's/^\.It Fl -\([a-z0-9-]*\).*/\1/p' "$page")
done

for option in $options; do
    grep -q "^#$option = " fs/service/toystored.conf || fail "toystored.conf: $option is missing"
done
while read -r option; do
    grep -qx "$option" <<<"$options" || fail "toystored.conf: there is no $option"
done < <(sed -n 's/^#\([a-z0-9-]*\) = .*/\1/p' fs/service/toystored.conf)

protocol=man/toystore-protocol.7 member_methods=node/protocol/methods.md
while IFS='|' read -r word meaning; do
    grep -Fx -A 1 ".It $word" $protocol | grep -Fxq "$meaning" || grep -qFx "| \`$word\` | $meaning |" $member_methods ||
        fail "status $word, \"$meaning\", is neither in $protocol nor in $member_methods"
done < <(sed -n 's/^STATUS([A-Z_]*, [0-9]*, "\([A-Z-]*\)", "\(.*\)")$/\1|\2/p' \
    include/toystore/status.def)
while read -r method; do
    grep -qE "^\.It Cm $method( |$)" $protocol || grep -qF "| \`$method\` |" $member_methods ||
        fail "method $method is neither in $protocol nor in $member_methods"
done < <(sed -n 's/^ *M([A-Z_]*, "\([A-Za-z]*\)".*/\1/p' node/wire/messages.def)
[ $failures = 0 ]
