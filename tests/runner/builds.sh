# shellcheck shell=bash
# builds.sh: the builds of tests/run. Each has the directory $BUILD/NAME. Needs fs/setup.sh.
: "${top:?}"

# build_targets NAME [TARGET...]: configures the build if necessary, and builds only the targets.
build_targets() {
    # build.ninja is a target too. Without any, ninja would build everything.
    # shellcheck disable=SC2034 # build reads it
    local targets="build.ninja ${*:2}" directory=$BUILD/$1
    # -g1 keeps line numbers for backtraces, and builds faster than full debug information.
    local plain=(-Dauto_features=enabled -Dwerror=true "-Dc_args=-g1 ${CFLAGS:-}")
    # -O1 takes half the time to build.
    local sanitized=(-Db_lundef=false -Doptimization=1)
    case $1 in
    plain) build "$directory" "${plain[@]}" ;;
    sanitized) build "$directory" "${plain[@]}" "${sanitized[@]}" -Db_sanitize=address,undefined ;;
    threads) build "$directory" "${plain[@]}" "${sanitized[@]}" -Db_sanitize=thread ;;
    libfuzzer)
        CC=clang-22 build "$directory" -Dauto_features=enabled "${sanitized[@]}" -Db_sanitize=address,undefined \
            "-Dc_args=-g1 -fsanitize=fuzzer-no-link"
        ;;
    *) setup_die "tests/stages.txt names the build '$1', which tests/runner/builds.sh lacks" ;;
    esac
    unlock_build
}

# configure NAME: brings the build's list of tests up to date.
configure() { build_targets "$1"; }

clang_has_libfuzzer() {
    local probe
    command -v clang-22 >/dev/null || return 1
    probe=$(mktemp -d) || return 1
    echo 'int LLVMFuzzerTestOneInput(const char *d, long n) { return d[0] == n; }' >"$probe/t.c"
    clang-22 -fsanitize=fuzzer,address "$probe/t.c" -o "$probe/t" >/dev/null 2>&1
    local found=$?
    rm -rf "$probe"
    return $found
}

# needs_releases FOLDER...: succeeds if a script in one of these folders of tests/system uses earlier releases.
needs_releases() {
    local folder
    for folder in "$@"; do
        ! grep -rqF build_release.sh "$top/tests/system/$folder" || return 0
    done
    return 1
}

# The tests would build the releases too, but beside other tests that need the processors. They report a failure.
build_releases() { "$top/tests/system/upgrade/build_release.sh" "$BUILD/plain" >/dev/null; }
