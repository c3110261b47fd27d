#!/usr/bin/env bash
# guides.sh SOURCE: the guides are installed, a test runs each of their procedures, toystore-trouble(7)
# uses only those tested commands, names only real procedures, quotes only real messages and has every
# warning of a node, the operations guide explains every alert, the index names every command, and the
# manual stays within its limit of words.
set -u
cd "$1" || exit 1
failures=0 words_max=56000
fail() {
    echo "$*"
    failures=$((failures + 1))
}

for file in man/*.{md,svg,png}; do
    grep -qF "'${file#man/}'" man/meson.build || fail "$file is not installed"
done

commands=$(sed -n 's/^COMMAND("\([a-z]*\)".*/\1/p' fs/cli/commands.def)
[ -n "$commands" ] || fail "commands.def: no commands found"
for command in $commands; do
    grep -qF "\`$command\`" man/README.md || fail "the index man/README.md does not name the command $command"
done

words=$(cat README.md man/*.md man/*.[178] | wc -w)
[ "$words" -le $words_max ] || fail "the manual has $words words, over its limit of $words_max; remove what it says twice"

for guide in deployment.md erase.md operations.md s3.md upgrade.md; do
    headings=$(python3 tests/system/manual/guide.py procedures "man/$guide")
    [ -n "$headings" ] || fail "man/$guide has no procedures"
    while read -r heading; do
        grep -qF "follow $guide \"$heading\"" tests/system/{manual,boot}/*.sh ||
            fail "no test follows '$heading' in man/$guide"
    done <<<"$headings"
done

# tests/system/mount/hanging.sh checks that it runs each command of "A MOUNT HANGS".
commands=$(sed -e 's/^ *//' -e 's/  *# .*//' man/operations.md)
while read -r command; do
    grep -qFx -- "$command" <<<"$commands" || fail "toystore-trouble(7) has a command that man/operations.md lacks: $command"
done < <(sed -n '/^\.Sh A MOUNT HANGS/,/^\.Sh/d; /^\.Bd -literal/,/^\.Ed/{/^\./!p}' man/toystore-trouble.7)

while read -r heading; do
    sed -n 's/^##* //p' man/operations.md | grep -qFx -- "$heading" ||
        fail "toystore-trouble(7) names a procedure that man/operations.md lacks: $heading"
done < <(grep -o '(guide: [^)]*' man/toystore-trouble.7 | cut -d ' ' -f 2-)

# The sources, with adjacent string literals joined.
literals=$(mktemp) || exit 1
trap 'rm -f "$literals"' EXIT
find fs node -name '*.c' -exec cat {} + | tr '\n' ' ' | LC_ALL=C sed 's/"  *"//g' >"$literals"
while read -r message; do
    grep -qF -- "$message" "$literals" || fail "toystore-trouble(7) quotes a message that no program prints: $message"
done < <(sed -n 's/^\.Dq \(.*\) [.,]$/\1/p' man/toystore-trouble.7)

warnings=$(sed -n 's/^HEALTH(\([a-z_]*\),.*/\1/p' node/core/report/health.def)
[ -n "$warnings" ] || fail "health.def: no warnings found"
for warning in $warnings; do
    grep -qE "^\.(It )?Cm (.* )?$warning( |$)" man/toystore-trouble.7 || fail "toystore-trouble(7) lacks the warning $warning"
done

while read -r alert; do
    grep -qF "\`$alert\`" man/operations.md || fail "man/operations.md does not explain the alert $alert"
done < <(sed -n 's/^ *- alert: //p' fs/service/alerts.yml)
[ $failures = 0 ]
