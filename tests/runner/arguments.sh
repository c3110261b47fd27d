# shellcheck shell=bash
# arguments.sh: the command line of tests/run. It needs no package, so a bad argument fails at once.
# shellcheck disable=SC2034 # tests/run reads the variables that parse_arguments sets
: "${top:?}"

all_suites=(unit scenario sim fuzz docs system)

# Prints the rows of tests/stages.txt: STAGE BUILD SELECTOR...
stage_table() { grep '^[^#]' "$top/tests/stages.txt"; }
stage_names() { stage_table | cut -d ' ' -f 1; }

system_folders() {
    local file
    for file in "$top"/tests/system/*/meson.build; do
        file=${file#"$top/tests/"}
        echo "${file%/*}"
    done
}

usage() {
    cat <<END
usage: tests/run [--all | --long] [--strict] [--lint] [--stage STAGE]... [SUITE | system/FOLDER]...
       tests/run --failed [--strict] [--lint]
       tests/run --platforms [STAGE...]
       tests/run --containers [--strict]
       tests/run --machines [--strict]

Without arguments, run the tests that cover every feature in 8 to 16 minutes on 2 cores. A system test
that fails is repeated once, alone; if it then passes, it is listed as flaky. No other run repeats a test.

  --all        run all stages, and so every test; installs PostgreSQL, Samba, an NFS server, S3 clients,
               Chromium and linters. The stages include the static analyzer, AddressSanitizer, UBSan,
               ThreadSanitizer and libFuzzer. With --strict, this is the qualification of a release.
  --stage      run only this stage of --all:
$(stage_names | xargs | fold -s -w 90 | sed 's/^/               /; s/ $//')
  --failed     run the tests that the last run failed or did not reach, each in the same build
  --long       like --all, with longer fuzzing, an hour of simulation, 15 minutes of torture,
               a soak test of 40 minutes, and an hour each of accidents and of the coherence test
  --strict     fail if a test, or a part of one, is skipped, unless tests/skips.txt allows that
  --lint       also install and run the linters, without the static analyzer. CI runs --strict --lint.
  --platforms  test Debian 13, clang, _FORTIFY_SOURCE, musl and aarch64; see tests/platforms
  --containers test the image, the Compose files and the Kubernetes provisioner, with Docker and the kubelet
               in a QEMU guest. It needs root, and takes etcd and the Kubernetes programs from PATH.
  --machines   run the stages machines-*: faults, upgrades, NFS and SMB on virtual machines, and an arm64
               node. It needs root, and uses KVM if that works.
  SUITE        run only the tests of this suite, in every stage: ${all_suites[*]}
  system/FOLDER  run only the system tests of this folder of tests/system, such as system/s3

BUILD names the build directory (default: build-test). Two runs there wait for each other.
END
}

bad_argument() {
    echo "tests/run: $*" >&2
    exit 2
}

is_one_of() { # WORD LIST...
    local word
    for word in "${@:2}"; do
        [ "$word" != "$1" ] || return 0
    done
    return 1
}

# parse_arguments ARGUMENT...: sets `mode` to gate, all, containers or failed, the flags `long`, `lint` and `strict`,
# and the arrays `stages`, `suites` and `folders`. Exits with 2 if an argument is bad.
parse_arguments() {
    local all=0 containers=0 failed=0 known_stages known_folders
    mapfile -t known_stages < <(stage_names)
    mapfile -t known_folders < <(system_folders)
    long=0 lint=0 strict=0 stages=() suites=() folders=()
    while [ $# -gt 0 ]; do
        case $1 in
        --all) all=1 ;;
        --long) all=1 long=1 ;;
        --lint) lint=1 ;;
        --strict) strict=1 ;;
        --containers) containers=1 ;;
        --machines)
            all=1
            mapfile -t -O ${#stages[@]} stages < <(stage_names | grep '^machines-')
            ;;
        --failed) failed=1 ;;
        --help)
            usage
            exit
            ;;
        --stage)
            [ $# -gt 1 ] || bad_argument "--stage needs a name; the stages are: ${known_stages[*]}"
            shift
            is_one_of "$1" "${known_stages[@]}" || bad_argument "no stage '$1'; the stages are: ${known_stages[*]}"
            all=1 stages+=("$1")
            ;;
        system/*)
            is_one_of "${1%/}" "${known_folders[@]}" ||
                bad_argument "no folder '$1'; the folders are: ${known_folders[*]}"
            all=1 folders+=("${1%/}")
            ;;
        *)
            is_one_of "$1" "${all_suites[@]}" || bad_argument "unexpected argument '$1'"$'\n'"$(usage)"
            all=1 suites+=("$1")
            ;;
        esac
        shift
    done

    case $all$containers$failed in
    000) mode=gate ;;
    100) mode=all ;;
    010) mode=containers ;;
    001) mode=failed ;;
    110) bad_argument "--containers does not go with --all, --long, a stage or a suite; run them one after the other" ;;
    *) bad_argument "--failed takes its tests from the last run, and goes only with --strict and --lint" ;;
    esac
    [ ${#stages[@]} = 0 ] || [ ${#folders[@]} = 0 ] ||
        bad_argument "--stage does not go with a folder; run them one after the other"
    ! is_one_of system "${suites[@]}" || folders=()
    [ ${#suites[@]} -gt 0 ] || [ ${#folders[@]} -gt 0 ] || suites=("${all_suites[@]}")
}
