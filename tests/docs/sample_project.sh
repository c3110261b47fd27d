# shellcheck shell=bash
# sample_project.sh: lets a test run the real .ci/run and tests/run on a small project in a temporary directory.
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
status=0
fail() {
    echo "FAIL: $*"
    status=1
}
finish() { exit $status; }

# make_sample_project TOP: creates and enters the project. Standard input has the tests for its meson.build.
make_sample_project() {
    cd "$work" || exit 1
    mkdir -p .ci fs tests
    cp "$1/.ci/run" .ci
    cp "$1/fs/setup.sh" fs
    cp -r "$1"/tests/{run,runner,stages.txt} tests
    touch fs/packages tests/skips.txt
    printf '%s\n' "project('sample')" "bash = find_program('bash')" "$(cat)" >meson.build
}

# ends STATUS TEXT COMMAND...: the command exits with STATUS and prints TEXT. Its output goes to the file `out`,
# and stays out of this test's own.
ends() {
    BUILD=$work/build "${@:3}" >out 2>&1
    [ $? = "$1" ] && grep -qF -- "$2" out && return
    fail "${*:3} does not exit with $1 and print '$2':"
    sed 's/^/    /' out
}
