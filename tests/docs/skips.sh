#!/usr/bin/env bash
# skips.sh TOP: a skip fails CI unless tests/skips.txt allows it. Runs .ci/run and tests/run on a small
# project, whose tests end in each of the possible ways.
top=$1
# shellcheck source=tests/docs/sample_project.sh
. "$(dirname "$0")/sample_project.sh"

make_sample_project "$top" <<'END'
test('passes', bash, args: ['-c', 'true'], suite: 'docs')
test('tried', bash, args: ['-c', 'eval "$TRIED"'], suite: 'docs')
test('lint', bash, args: ['-c', 'true'], suite: 'lint')
END

printf '# comment\nother tried: no such device\n' >tests/skips.txt
export TRIED='echo "SKIP: no such device"; echo "a later line"; exit 77'
ends 0 'skipped: sample:docs / tried: no such device' .ci/run docs
TRIED='echo "SKIP: no such tool"; exit 77'
ends 1 'tried was skipped, which tests/skips.txt does not allow: no such tool' .ci/run docs
ends 0 '2 passed, 0 failed, 1 skipped' tests/run docs

# judges STATUS TEXT NAME RESULT OUTPUT: the other cases need no run of meson.
judges() {
    printf '{"name": "p:s / %s", "result": "%s", "stdout": "%s"}\n' passes OK '' "${@:3}" >log
    ends "$1" "$2" python3 tests/runner/results.py --allowed-skips tests/skips.txt log
}
judges 0 '2 passed, 0 failed' tried OK 'no such device'
judges 1 'FAILED: p:s / tried: TIMEOUT' tried TIMEOUT 'SKIP: no such device'
judges 1 'does not allow: no such device' unlisted SKIP 'SKIP: no such device'
judges 1 'does not allow: no reason given' tried SKIP ''
judges 1 'does not allow: last' tried SKIP 'first\nlast'
judges 0 'skipped: a part of p:s / tried: no such device' tried OK 'SKIP: no such device'
judges 1 'a part of p:s / tried was skipped' tried OK 'SKIP: no such device\nSKIP: no root'
judges 1 'does not allow: a_case' tried OK '[  SKIPPED ] a_case'
echo 'tried' >tests/skips.txt
judges 1 'is not of the form' tried OK ''
rm tests/skips.txt
judges 1 'tests/skips.txt' tried OK ''
finish
