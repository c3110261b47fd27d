# shellcheck shell=bash
# Processes that keep files open, for the commands that report such files. Source this after lib.sh.
: "${work:?}"

# keep_open FILE: starts a process that has the file open as descriptor 3, and sets `opener` to its id.
keep_open() {
    sleep infinity 3<"$1" &
    opener=$!
    disown
    wait_for 30 test -e "/proc/$opener/fd/3" || die "cannot open $1"
}

# open_bytes NODE: prints the bytes that only open files keep, or null.
open_bytes() { ts "$1" status --json 2>/dev/null | python3 -c '
import json, sys
print(json.dumps(json.load(sys.stdin)["health"]["open_bytes_kept"]))'; }
open_bytes_are() { [ "$(open_bytes "$1")" = "$2" ]; } # NODE BYTES
