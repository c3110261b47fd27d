#!/usr/bin/env bash
# failed.sh TOP: tests/run --failed runs the tests that the last run failed or did not reach, each in its own
# build, and no others. It runs on a small project, whose tests follow a plan.
# shellcheck source=tests/docs/planned_project.sh
. "$(dirname "$0")/planned_project.sh"

make_planned_project "$1" <<'END'
lint lint
first unit
second unit
third unit
seeds sim
short sim
one system s3
two system s3
END
echo 'feature: one' >tests/default.txt
export MESON_TESTTHREADS=1

run 2 'needs an earlier run' tests/run --failed
run 2 'goes only with --strict' tests/run --failed unit

# A test that fails only under the sanitizers runs again only there, until it passes.
PLAN_first='0 1' PLAN_second=1 run 1 '4 passed, 2 failed' tests/run --stage plain --stage address unit
PLAN_first=1 run 1 '1 passed, 1 failed' tests/run --failed
ran 'sanitized/first plain/second'
run 0 '1 passed, 0 failed' tests/run --failed
ran 'sanitized/first'
run 0 'no test is left' tests/run --failed
ran ''
[ "$(tail -n 1 out)" = '0 passed, 0 failed' ] || fail "the totals are not the last line"

# After an interruption, the rest of the phase and all later stages are left. Earlier runs do not count.
PLAN_second=interrupt run 1 'meson did not run all tests' tests/run --stage plain --stage address unit
ran 'plain/first plain/second'
printf '{"name": "sample:unit / third", "result": "OK", "std' >>build/plain/meson-logs/run-1.json # as after kill -9
run 0 '5 passed, 0 failed' tests/run --failed
ran 'plain/second plain/third sanitized/first sanitized/second sanitized/third'

# Ctrl-C, which signals the process group, ends the running test and the run.
# shellcheck disable=SC2016
PLAN_second=ctrl-c run 130 'tests/run: interrupted' \
    setsid bash -c 'RUN_GROUP=$$ exec env --default-signal=INT tests/run --stage plain --stage address unit'
[ ! -e "/proc/$(<pid)" ] || fail "a test outlives Ctrl-C"
! grep -q Traceback out || fail "Ctrl-C prints a traceback"
! grep -q sanitized builds || fail "the run goes on after Ctrl-C"
run 0 '5 passed, 0 failed' tests/run --failed

# A skip has failed only with --strict.
PLAN_one=77 run 0 '1 passed, 0 failed, 1 skipped' tests/run system/s3
run 0 'no test is left' tests/run --failed
PLAN_one=77 run 1 'one was skipped' tests/run --failed --strict
run 0 '1 passed, 0 failed' tests/run --failed
ran 'plain/one'

# After the gate, the linters are the quick ones, and a failed system test is not repeated.
PLAN_lint=1 PLAN_one='1 1' run 1 '4 passed, 2 failed' .ci/run
PLAN_one=1 run 1 '1 passed, 1 failed' tests/run --failed
trace_matches '^\+lint --quick -lint \+one -one$'

# A long run keeps its seed.
TOYSTORE_SIM_SEED=4711 PLAN_short=1 run 1 '1 passed, 1 failed' tests/run --long --stage plain sim
run 0 'the simulation starts at seed 4711' tests/run --failed
ran 'plain/short'
finish
