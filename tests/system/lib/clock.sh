# shellcheck shell=bash
# Makes a test start at a known second of a minute, because clusters take a snapshot at each full minute.
# lib.sh sources this once, before it enters the namespaces.
#
# The second is TOYSTORE_CLOCK_SEED modulo 60. A preloaded library shifts the wall clock of all processes of the
# test, so the programs agree with `date`, EPOCHSECONDS and Python. Only the times that the kernel gives to files
# outside toystore mounts stay real. The shift is at least 60 s, so that a test that compares such a time with the
# clock fails in every run. Such a test sets real_clock=1 before it sources lib.sh.
#
# A test on the real clock starts at once, and prints the seed of that second. Given a seed, it waits for the second.

# Returns the microseconds from now until a minute reaches SECOND.
clock_us_until() { echo $(((($1 + 60) * 1000000 - ${EPOCHREALTIME/[.,]/} % 60000000) % 60000000)); }

# Exports the shift. Fails if the library is not built, as with a sanitizer, or cannot be loaded.
clock_shift() { # SECOND
    local built=$BUILD/tests/system/cluster/libclock_shift.so copy
    [ -e "$built" ] && [ -z "${LD_PRELOAD:-}" ] || return 1
    # Tests also run programs as users who cannot read the build directory.
    copy=$(mktemp "${TMPDIR:-/tmp}/toystore-clock.XXXXXX") || return 1
    if ! cp "$built" "$copy" || ! chmod 755 "$copy" ||
        (($(LD_PRELOAD=$copy TOYSTORE_CLOCK_SHIFT_US=3600000000 date +%s 2>/dev/null) < EPOCHSECONDS + 1800)); then
        rm -f "$copy"
        return 1
    fi
    TOYSTORE_CLOCK_SHIFT_US=$((60000000 + $(clock_us_until "$1")))
    export TOYSTORE_CLOCK_SHIFT_US TOYSTORE_CLOCK_LIBRARY=$copy LD_PRELOAD=$copy
}

clock_begin() {
    # By default, the first snapshot is as far away as it can be: the keeper seals a minute 5 s after its start.
    local seed=${TOYSTORE_CLOCK_SEED:-10} kind=shifted real=${real_clock:-} us
    [[ $seed =~ ^[0-9]{1,18}$ ]] || { echo "FAIL: TOYSTORE_CLOCK_SEED must be a number, not '$seed'" >&2 && exit 1; }
    case $(realpath "$0") in
    # These run other systems or third-party programs, which may not load the library, or may compare file times.
    */system/apps/* | */system/boot/* | */system/containers/* | */http/page.sh | */s3/bucket/clients.sh) real=1 ;;
    */platform/package.sh | */platform/quickstart.sh) real=1 ;;
    "${system_tests:?}"/*) ;;
    *) return ;; # a benchmark
    esac
    if [ -n "$real" ] || ! clock_shift $((10#$seed % 60)); then
        kind=real
        if [ -n "${TOYSTORE_CLOCK_SEED:-}" ]; then
            us=$(clock_us_until $((10#$seed % 60)))
            sleep "${us}e-6"
        else
            seed=$((EPOCHSECONDS % 60))
        fi
    fi
    export TOYSTORE_CLOCK_NOTE="the clock is $kind; to start at the same second, set TOYSTORE_CLOCK_SEED=$seed"
    echo "$TOYSTORE_CLOCK_NOTE" >&2
}
clock_begin
