# shellcheck shell=bash
# Power cuts that tear new files: the packs lose what was not fsynced, and the databases nothing.
# shellcheck source=tests/system/disk/power.sh
. "$(dirname "$0")/power.sh"

# A snapshot fsyncs all packs, and the automatic one is taken 5 s after the minute.
is_far_from_snapshot() { ((EPOCHSECONDS % 60 >= 9 && EPOCHSECONDS % 60 < 52)); }
avoid_snapshot() { wait_for 70 is_far_from_snapshot || die "the clock stands still"; }

kill_all() { # I...
    local i
    for i in "$@"; do kill -9 "${pid_of[$i]}"; done
    for i in "$@"; do
        wait "${pid_of[$i]}"
        unset "pid_of[$i]"
    done 2>/dev/null
}

tear() { # I...
    kill_all "$@"
    python3 -B "$(dirname "${BASH_SOURCE[0]}")/power_loss.py" packs "${@/#/$work/d}"
    new_boot
}

is_empty() { [ "$(ts "$1" get "$2" | wc -c; echo "${PIPESTATUS[0]}")" = $'0\n0' ]; } # I PATH
reports_of() { cat "$work"/n?.log | grep -c "$1: a power cut has torn"; }
