# shellcheck shell=bash
# Checks the deadlines of a command by the timeouts that it has requested and used up (expired_waits.c).
# Unlike the elapsed time, their sum does not grow while the command lacks a processor. Source this after lib.sh.

# record_waits PROGRAM ARGUMENT...: runs it. The exit status is 124 if it hangs.
record_waits() {
    timeout 180 env "LD_PRELOAD=$BUILD/tests/system/libexpired_waits.so${LD_PRELOAD:+:$LD_PRELOAD}" \
        "EXPIRED_WAITS=${work:?}/expired-waits" "$@"
}

# Prints the sum for the last such program.
waited_ms() { awk '{ sum += $1 } END { print sum + 0 }' "$work/expired-waits"; }

# gave_up_within MS: that program has met a timeout, and all its timeouts add up to less than MS.
gave_up_within() { [ -s "$work/expired-waits" ] && (($(waited_ms) < $1)); }
