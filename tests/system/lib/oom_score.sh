# shellcheck shell=bash
# The scores of the out-of-memory killer. Source it after lib.sh. Where they may not be negative, as in a container, a
# preloaded library shifts the scale.
oom_shift=0 oom_preload=${LD_PRELOAD:-}
choom -n -900 true 2>/dev/null || oom_shift=900 oom_preload+=:$BUILD/tests/system/mount/liboom_shift.so

# with_score SCORE: prints a prefix for a command, as for `within`.
with_score() { echo "choom -n $(($1 + oom_shift)) -- env LD_PRELOAD=$oom_preload"; }
set_score() { echo $(($2 + oom_shift)) >"/proc/$1/oom_score_adj"; } # PID SCORE

scores_from() { # PID
    local child
    echo $(($(<"/proc/$1/oom_score_adj") - oom_shift))
    for child in $(pgrep --parent "$1"); do scores_from "$child"; done
}

# expect_scores NAME SCORE...: of that process and its descendants, such as a supervisor, a worker and a guard.
expect_scores() {
    local scores
    scores=$(scores_from "${pid_of[$1]:?}" | xargs)
    [ "$scores" = "${*:2}" ] || fail "$1 has the scores $scores instead of ${*:2}"
}
