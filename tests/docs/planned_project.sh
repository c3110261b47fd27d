# shellcheck shell=bash
# planned_project.sh: a sample project whose tests end as a plan says, and record when and in which build they ran.
# shellcheck source=tests/docs/sample_project.sh
. "$(dirname "${BASH_SOURCE[0]}")/sample_project.sh"

# make_planned_project TOP: each line of standard input is a test: NAME SUITE[,SUITE] [FOLDER of tests/system].
# Each test declares a target of its own, the file NAME.built.
make_planned_project() {
    local name suites folder tests=''
    while read -r name suites folder; do
        folder=tests/system/${folder:-misc}
        mkdir -p "$work/$folder"
        touch "$work/$folder/meson.build"
        ln -sf "$work/planned.sh" "$work/$folder"
        tests+="test('$name', bash, args: [files('$folder/planned.sh'), '$name'], suite: '$suites'.split(','),"
        tests+=" depends: custom_target(output: '$name.built', command: ['touch', '@OUTPUT@']),"
        tests+=" workdir: meson.project_source_root(), env: {'BUILD': meson.project_build_root()})"$'\n'
    done
    make_sample_project "$1" <<<"$tests"
    # The stages name some tests that the sample lacks.
    while read -r name; do
        [[ $tests == *"test('${name#*:}'"* ]] || sed -i "s/ $name\b//" tests/stages.txt
    done < <(grep -o 'system:[a-z0-9_]*' "$1/tests/stages.txt")
    cat >planned.sh <<'END'
# planned.sh NAME [OPTION]: the variable PLAN_NAME has the exit status of each run. The default is 0.
echo "+$*" >>trace
echo "${BUILD##*/}/$1" >>builds
run=$(grep -cxF -- "+$*" trace) plan=PLAN_$1
read -ra statuses <<<"${!plan:-}"
[ "$run" = 1 ] || sleep 0.3 # two repetitions that ran in parallel would overlap
echo "output of run $run of $1"
echo "-$1" >>trace
[ "${statuses[run - 1]:-}" != interrupt ] || { kill -TERM $PPID && exec sleep 60; } # the parent is meson
[ "${statuses[run - 1]:-}" != ctrl-c ] || { echo $$ >pid && kill -INT -- "-$RUN_GROUP" && exec sleep 60; }
exit "${statuses[run - 1]:-0}"
END
    mkdir -p bin tests/system/upgrade
    # shellcheck disable=SC2016 # the script expands it
    printf '#!/bin/sh\n# build_release.sh\ntouch "$1/releases.built"\n' >tests/system/upgrade/build_release.sh
    chmod +x tests/system/upgrade/build_release.sh
    # The sample has no C source, so this compiler is good enough for libFuzzer.
    ln -s "$(type -P true)" bin/clang-22
    PATH=$work/bin:$PATH
    unset TOYSTORE_SIM_SEED
}

run() { # STATUS TEXT COMMAND...
    : >trace
    : >builds
    ends "$@"
}
printed() { grep -qxF -- "$1" out || fail "line ${BASH_LINENO[0]}: the output lacks '$1'"; }

# has_words WHAT WORDS: standard input has exactly these words, in any order.
has_words() {
    local got wanted
    got=$(LC_ALL=C sort | xargs) wanted=$(xargs -n 1 <<<"$2" | LC_ALL=C sort | xargs)
    [ "$got" = "$wanted" ] || fail "line ${BASH_LINENO[1]}: $1 '$got', not '$wanted'"
}
# started NAMES: exactly these tests were started.
started() { has_words started "$1" < <(sed -n 's/^+\([a-z]*\).*/\1/p' trace); }
# ran 'BUILD/NAME...': exactly these tests were started in these builds.
ran() { has_words ran "$1" <builds; }
# built 'BUILD/NAME...': exactly these targets exist.
built() { has_words built "$1" < <(find build -name '*.built' -printf '%P\n' | sed 's/\.built$//'); }
# trace_matches PATTERN: in the trace, +NAME is the start of a test and -NAME its end.
trace_matches() { [[ $(xargs <trace) =~ $1 ]] || fail "line ${BASH_LINENO[0]}: the trace is '$(xargs <trace)'"; }
