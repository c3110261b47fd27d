# shellcheck shell=bash disable=SC2154,SC2034 # shares variables with lib.sh
# For the tests of the bulk and reader threads, which tests/run --all also runs under ThreadSanitizer. Source it
# after lib.sh.
export TSAN_OPTIONS="suppressions=$system_tests/../unit/tsan.supp ${TSAN_OPTIONS:-}"
if grep -q libtsan "$BUILD/fs/toystored"; then
    export LD_PRELOAD=$BUILD/tests/system/libvisible_close.so
fi

# count_loop_bytes I: makes node I, once it is started, keep the count of loop_bytes.c in $work/loopI.
count_loop_bytes() {
    within[$1]="env LD_PRELOAD=$BUILD/tests/system/libloop_bytes.so${LD_PRELOAD:+:$LD_PRELOAD}"
    within[$1]+=" LOOP_BYTES=$work/loop$1 ASAN_OPTIONS=verify_asan_link_order=0"
}

no_sanitizer_report() {
    ! grep -h -m 1 -A 40 'Sanitizer' "$work"/*.log || fail "a sanitizer has found an error"
}
