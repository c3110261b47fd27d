#!/usr/bin/env bash
# skip_list.sh TOP BUILD: tests/skips.txt names only tests that exist, and only reasons that they give.
top=$1 build=$2 status=0
fail() {
    echo "$*"
    status=1
}

known=$(meson introspect --tests "$build")
while IFS=: read -r names reason; do
    grep -rqF --include='*.sh' -- "${reason# }" "$top/tests" || fail "no test gives the reason '${reason# }'"
    for name in $names; do
        grep -qF "\"name\": \"$name\"" <<<"$known" || fail "tests/skips.txt names '$name', which is no test"
    done
done < <(grep '^[^#]' "$top/tests/skips.txt")
exit $status
