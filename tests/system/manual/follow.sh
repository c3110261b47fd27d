# shellcheck shell=bash
# Runs the commands of the guides in man/. The caller defines `on ADDRESS COMMAND`.
: "${work:?}" "${top:?}"

guide() { python3 "$top/tests/system/manual/guide.py" "$@"; }

declare -A placeholders=() # words in the guide that stand for the reader's own values

# run_step FILE: run one block on the machines that its first line names, or on those in $instead_on.
run_step() {
    local step=$1 first word address pids=() pid status=0
    first=${instead_on:-$(head -n 1 "$step")}
    for word in "${!placeholders[@]}"; do
        sed -i "s/$word/${placeholders[$word]}/g" "$step"
    done
    for address in $(tr -c '0-9.' ' ' <<<"$first"); do
        on "$address" "timeout ${step_seconds:-200} bash -e -o pipefail -c $(printf %q "$(<"$step")")" </dev/null &
        pid=$!
        if [[ $first == *"one at a time" ]]; then wait "$pid" || return; else pids+=("$pid"); fi
    done
    for pid in "${pids[@]}"; do wait "$pid" || status=$?; done
    return "$status"
}

# follow GUIDE HEADING [BLOCKS]: run the section's blocks that start with "# on", or those whose two-digit
# number matches the pattern BLOCKS. Every command must succeed, and print the output that the guide shows.
follow() {
    local steps step ran=0
    steps=$(mktemp -d "$work/steps.XXXXXX")
    guide steps "$top/man/$1" "$2" "$steps" || die "cannot read $1"
    for step in "$steps"/${3:-*}.sh; do
        [[ $(head -n 1 "$step") == "# on "* ]] || continue
        ran=$((ran + 1))
        run_step "$step" >"$work/step.log" 2>&1 || die "$1, '$2': status $? from: $(cat "$step")"
        [ ! -e "${step%.sh}.expected" ] || guide check "${step%.sh}.expected" "$work/step.log" ||
            die "$1, '$2': the output differs from the guide's"
    done
    [ "$ran" != 0 ] || die "$1, '$2': no block was run"
}
