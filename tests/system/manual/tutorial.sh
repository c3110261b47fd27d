#!/usr/bin/env bash
# Run man/tutorial.md word for word in one shell, and compare the output with the tutorial's. Only the
# directories and the PATH are the test's own.
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib.sh"
: "${work:?}"
here=$(dirname "$0")
tutorial=$here/../../../man/tutorial.md

section=0
while read -r heading; do
    section=$((section + 1))
    mkdir "$work/$section"
    python3 "$here/guide.py" steps "$tutorial" "$heading" "$work/$section" || die "cannot read the tutorial"
    for step in "$work/$section"/*.sh; do
        sed -i -e "s#/tmp/#$work/#g" -e '/^PATH=/d' "$step"
        echo ". '$step' >'${step%.sh}.out' 2>&1" >>"$work/session"
    done
done < <(sed -n 's/^## \([0-9]\..*\)/\1/p' "$tutorial")
[ "$section" -ge 6 ] || die "the tutorial has only $section steps"

timeout 200 bash -e "$work/session" || die "the tutorial stops with status $?: $(tail -n 5 "$work"/*/*.out)"
for expected in "$work"/*/*.expected; do
    output=${expected%.expected}.out
    python3 "$here/guide.py" check "$expected" "$output" || fail "the tutorial prints: $(cat "$output")"
done
! compgen -G "$work/toy-*" || fail "the tutorial leaves files behind"
