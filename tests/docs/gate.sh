#!/usr/bin/env bash
# gate.sh TOP: the gate repeats a failed system test once, alone, and no other test. The qualification repeats
# nothing. Neither runs the linters beside another test. Both run on a small project, whose tests follow a plan.
# shellcheck source=tests/docs/sample_project.sh
. "$(dirname "$0")/sample_project.sh"

make_sample_project "$1" <<'END'
foreach name, suite : {'lint': 'lint', 'module': 'unit', 'links': 'docs', 'seeds': 'sim', 'short': 'sim',
                       'one': 'system', 'two': ['system', 'threads'], 'unlisted': 'system'}
  test(name, bash, args: [files('planned.sh'), name], suite: suite, workdir: meson.project_source_root())
endforeach
END
echo 'feature: one two' >tests/default.txt
mkdir -p tests/system/upgrade
ln -s "$(type -P true)" tests/system/upgrade/build_release.sh
cat >planned.sh <<'END'
# planned.sh NAME [OPTION]: the variable PLAN_NAME has the exit status of each run. The default is 0.
echo "+$*" >>trace
run=$(grep -cxF -- "+$*" trace) plan=PLAN_$1
read -ra statuses <<<"${!plan:-}"
[ "$run" = 1 ] || sleep 0.3 # two repetitions that ran in parallel would overlap
echo "output of run $run of $1"
echo "-$1" >>trace
[ "${statuses[run - 1]:-}" != interrupt ] || { kill -TERM $PPID && exec sleep 60; } # the parent is meson
exit "${statuses[run - 1]:-0}"
END

run() { # STATUS TEXT COMMAND...
    : >trace
    ends "$@"
}
printed() { grep -qxF -- "$1" out || fail "line ${BASH_LINENO[0]}: the output lacks '$1'"; }
nothing_is_flaky() { ! grep '^flaky' out || fail "line ${BASH_LINENO[0]}: a test is listed as flaky"; }
# started NAMES: exactly these tests were started, in any order.
started() {
    local got
    got=$(sed -n 's/^+\([a-z]*\).*/\1/p' trace | sort | xargs)
    [ "$got" = "$1" ] || fail "line ${BASH_LINENO[0]}: started '$got', not '$1'"
}
# trace_matches PATTERN: in the trace, +NAME is the start of a test and -NAME its end.
trace_matches() { [[ $(xargs <trace) =~ $1 ]] || fail "line ${BASH_LINENO[0]}: the trace is '$(xargs <trace)'"; }

run 0 '6 passed, 0 failed' .ci/run
started 'links lint module one seeds two'
trace_matches '^\+lint --quick -lint '
nothing_is_flaky

# A system test that fails once is flaky.
PLAN_one=1 PLAN_two=1 run 0 '6 passed, 0 failed' .ci/run
started 'links lint module one one seeds two two'
trace_matches ' (\+one -one \+two -two|\+two -two \+one -one)$'
printed 'flaky: sample:system / one: FAIL'
printed 'flaky: sample:system+threads / two: FAIL'
printed '    output of run 1 of one'

# A system test that fails twice fails the gate. So does a failure whose repetition is skipped.
PLAN_one='1 1' PLAN_two='1 77' run 1 '4 passed, 2 failed' .ci/run
started 'links lint module one one seeds two two'
printed 'FAILED: sample:system / one: FAIL'
printed 'FAILED: sample:system+threads / two: FAIL'
nothing_is_flaky

# No other test is repeated, and neither is a skipped one.
PLAN_lint=1 PLAN_module=1 PLAN_links=1 PLAN_seeds=1 PLAN_one=77 run 1 '1 passed, 5 failed' .ci/run
started 'links lint module one seeds two'

# A run ends if meson leaves out tests. Otherwise, repeating the interrupted ones could make it pass.
MESON_TESTTHREADS=1 PLAN_module=interrupt PLAN_links=interrupt run 1 'meson did not run all tests' .ci/run

# The README's command runs no linter.
PLAN_one=1 run 0 'flaky: sample:system / one' tests/run
started 'links module one one seeds two'

# A system test that fails once fails the qualification. The sample has nothing to build with sanitizers.
PLAN_one=1 run 1 'FAILED: sample:system / one: FAIL' tests/run --all --strict docs system
started 'links lint one two unlisted'
trace_matches '^\+lint -lint '
nothing_is_flaky
finish
