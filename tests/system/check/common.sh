# shellcheck shell=bash
# What the tests of toystore check share. Sourced first by each of them.
# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
: "${work:?}"

forge() { python3 "$(dirname "${BASH_SOURCE[0]}")/forge.py" "$(host 1)" "$@" || die "cannot forge $*"; }

# run_check STATUS NODE [DIR]: checks, expects the exit status, and keeps the result for `result`.
run_check() {
    ts "$2" check --json "${@:3}" >"$work/check.json" 2>"$work/check.err"
    local status=$?
    [ "$status" = "$1" ] || fail "check ${*:3} exits with $status: $(cat "$work/check.json" "$work/check.err")"
}

# result EXPRESSION: evaluates Python with the keys of the last result as variables. `named` has a
# word KIND:PATH:live:SNAPSHOT... for each finding, without the automatic snapshots.
result() {
    python3 - "$work/check.json" "$1" <<'PYTHON'
import json, sys
result = json.load(open(sys.argv[1]))
result['named'] = ' '.join(
    ':'.join([f['kind'], f['path']] + ['live'] * f['live'] + [s for s in f['snapshots'] if s[0].isalpha()])
    for f in result['findings'])
print(eval(sys.argv[2], result))
PYTHON
}

expect_result() { # EXPRESSION VALUE
    local got
    got=$(result "$1")
    [ "$got" = "$2" ] || fail "$1 is '$got', not '$2' (line ${BASH_LINENO[0]})"
}

status_has() { ts "$1" status --json 2>/dev/null | grep -Eq "$2"; } # NODE PATTERN
random_file() { head -c "$2" /dev/urandom | ts 1 put "$1" || die "cannot write $1"; } # PATH SIZE

# fragment FILE COUNT: writes so many separate extents, so that the file has extent pages.
fragment() {
    python3 - "$@" <<'PYTHON'
import os, sys
with open(sys.argv[1], 'wb', buffering=0) as file:
    for n in range(int(sys.argv[2])):
        os.pwrite(file.fileno(), os.urandom(4096), n * 8192)
PYTHON
}
