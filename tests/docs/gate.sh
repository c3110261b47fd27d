#!/usr/bin/env bash
# gate.sh TOP: the gate repeats a failed system test once, alone, and no other test. The qualification repeats
# nothing. Neither runs the linters beside another test. Both run on a small project, whose tests follow a plan.
# shellcheck source=tests/docs/planned_project.sh
. "$(dirname "$0")/planned_project.sh"

make_planned_project "$1" <<'END'
lint lint
module unit
links docs
seeds sim
short sim
one system
two system,threads
unlisted system
END
echo 'feature: one two' >tests/default.txt

nothing_is_flaky() { ! grep '^flaky' out || fail "line ${BASH_LINENO[0]}: a test is listed as flaky"; }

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

# The gate builds the programs of its own tests, and no earlier release.
built 'plain/links plain/module plain/one plain/seeds plain/two'

# The README's command runs no linter.
PLAN_one=1 run 0 'flaky: sample:system / one' tests/run
started 'links module one one seeds two'

# A system test that fails once fails the qualification.
PLAN_one=1 run 1 'FAILED: sample:system / one: FAIL' tests/run --all --strict docs system
started 'links lint one two unlisted'
trace_matches '^\+lint -lint '
nothing_is_flaky

# A warning fails the gate, even in a source that no test of the gate needs.
echo 'int main(void) { int unused; return 0; }' >spare.c
echo "add_languages('c')
executable('spare', 'spare.c', build_by_default: false)" >>meson.build
run 1 'unused variable' .ci/run

echo 'feature: one module' >tests/default.txt
run 1 "'module' is not a system test" tests/run
finish
