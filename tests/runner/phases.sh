# shellcheck shell=bash
# phases.sh: the steps of tests/run. A phase builds for a selection of tests, or runs that selection. A SELECTION is
# the selectors and options of plan.py. Needs builds.sh.
#
# meson's logs stay in each build as meson-logs/run-N.json until the next run begins. --failed reads them.
: "${top:?}"

logs=$(mktemp -d) || exit 1
trap 'rm -rf "$logs"' EXIT
trap 'trap - INT; echo "tests/run: interrupted. tests/run --failed runs the tests that have not passed." >&2; kill -INT $$' INT
# meson's JSON logs: of all phases, and of the tests that were repeated.
results=$logs/results repetitions=$logs/repetitions
touch "$results" "$repetitions"
phases=() phase='' phase_began=$SECONDS
plan_options=() # added to every selection
multiplier=3    # of the time after which a test is taken to hang: machines differ

forget_last_run() { rm -f "$BUILD"/*/meson-logs/run-*; }

# begin_phase [TITLE]: notes how long the last phase took.
begin_phase() {
    [ -z "$phase" ] || phases+=("$(printf '%5d s  %s' $((SECONDS - phase_began)) "$phase")")
    phase=${1:-} phase_began=$SECONDS
    [ -z "$phase" ] || echo "== $phase"
}

# skip_phase TITLE REASON: records tests that cannot be built as one skipped test.
skip_phase() {
    printf '{"name": "%s", "result": "SKIP", "stdout": "%s"}\n' "$1" "$2" >>"$results"
}

# plan names|folders|targets BUILD SELECTION...: sets the array `planned` to the lines that plan.py prints.
plan() {
    python3 -B "$top/tests/runner/plan.py" "$1" "$BUILD/$2" "${@:3}" "${plan_options[@]}" >"$logs/plan" || exit 1
    mapfile -t planned <"$logs/plan"
}

# build_for BUILD SELECTION...: builds what these tests need, and nothing else.
build_for() {
    configure "$1"
    plan targets "$@"
    [ ${#planned[@]} = 0 ] || build_targets "$1" "${planned[@]}"
}

# meson_test ARGUMENT...: runs meson test, and leaves out its summary. Ctrl-C ends all running tests. Meson by itself
# would end one of them and go on; it ends them all on SIGTERM.
meson_test() {
    local summary='^(ninja: .*|Ok: .*|Expected Fail: .*|Fail: .*|Unexpected Pass: .*|Skipped: .*|Timeout: .*|Full log .*|)$'
    {
        (trap - INT QUIT && exec meson test "$@" </dev/null) &
        trap 'kill $!' INT
        wait || wait
    } | (trap '' INT && exec grep --line-buffered -vE "$summary")
}

# run_tests TITLE BUILD SELECTION...: runs the tests, if there are any, and appends meson's log to $results.
# The variable `meson_option` may have one more option.
run_tests() {
    local directory=$BUILD/$2 number=1 word suite_options=() planned
    plan names "${@:2}"
    [ ${#planned[@]} -gt 0 ] || return 0
    begin_phase "$1"
    # A unit test and a system test may have the same name.
    for word in "${@:3}"; do
        [[ $word == -* ]] || suite_options+=(--suite "${word%%[:/]*}")
    done
    while [ -e "$directory/meson-logs/run-$number.json" ]; do number=$((number + 1)); done
    local log=$directory/meson-logs/run-$number.json
    meson_test -C "$directory" --no-rebuild --logbase "run-$number" --print-errorlogs \
        --timeout-multiplier "$multiplier" ${meson_option:+"$meson_option"} "${suite_options[@]}" "${planned[@]}"
    # If meson was interrupted, its log lacks the tests that had not started.
    [ -s "$log" ] && [ "$(wc -l <"$log")" = ${#planned[@]} ] ||
        setup_die "meson did not run all tests of this phase: see $log. tests/run --failed runs the others."
    cat "$log" >>"$results"
}

# run_system_tests TITLE SELECTION...: system tests wait more than they work, so two run per processor,
# or as many as the variable `per_processor` says.
run_system_tests() { MESON_TESTTHREADS=$((${per_processor:-2} * $(nproc))) run_tests "$1" plain "${@:2}"; }

# repeat_failed_system_tests: runs each system test that has failed once more, one at a time.
repeat_failed_system_tests() {
    local failed
    mapfile -t failed < <(python3 -B "$top/tests/runner/results.py" --list-failed system "$results")
    [ ${#failed[@]} -gt 0 ] || return 0
    results=$repetitions MESON_TESTTHREADS=1 run_tests "repeating the failed system tests, one at a time" plain \
        "${failed[@]/#/system:}"
}
