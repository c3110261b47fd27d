# shellcheck shell=bash
# Assertions on one run of toystore(1). Source this after lib.sh.

says() { # STATUS TEXT ARGUMENT...: TEXT is part of standard output or standard error
    local output status
    output=$(toystore "${@:3}" 2>&1 </dev/null)
    status=$?
    [[ $status = "$1" && $output = *"$2"* ]] || fail "${*:3}: status $status: $output"
}

prints() { # TEXT ARGUMENT...: it succeeds, and its standard output is TEXT, with lines joined by spaces
    local output
    output=$(toystore "${@:2}" </dev/null) || fail "${*:2}: status $?"
    [ "${output//$'\n'/ }" = "$1" ] || fail "${*:2}: printed '$output' instead of '$1'"
}
