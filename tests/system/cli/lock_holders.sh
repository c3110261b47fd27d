# shellcheck shell=bash
# Processes that hold locks, and assertions on toystore locks. Source this after lib.sh.
: "${work:?}"

# request KIND MODE START LENGTH FILE...: starts a process that locks the files below $work, and sets `holder` to its id.
request() {
    (cd "$work" && exec python3 -S -c '
import fcntl, os, resource, signal, struct, sys
kind, mode, start, length, *files = sys.argv[1:]
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
for file in files:
    fd = os.open(file, os.O_RDWR | os.O_CREAT)
    if kind == "flock":
        fcntl.flock(fd, fcntl.LOCK_EX if mode == "write" else fcntl.LOCK_SH)
    else:
        lock = struct.pack("hhqqq", fcntl.F_WRLCK if mode == "write" else fcntl.F_RDLCK, 0, int(start), int(length), 0)
        fcntl.fcntl(fd, fcntl.F_OFD_SETLKW if kind == "ofd" else fcntl.F_SETLKW, lock)
open(f"held.{os.getpid()}", "w").close()
signal.pause()' "$@") &
    holder=$!
    disown
}
hold() { # likewise, and waits for the locks
    request "$@"
    wait_for 120 test -e "$work/held.$holder" || die "cannot lock $5"
}

# has_locks STATUS PATH [LINE...]: the table has exactly these lines, with single spaces and without $work. PATH may be "".
has_locks() {
    local table status
    table=$(ts 1 locks ${2:+"$2"} 2>"$work/locks.log")
    status=$?
    table=$(tail -n +2 <<<"${table//"$work"/}" | tr -s ' ')
    echo "status $status: $table"
    [ $status = "$1" ] && [ "$table" = "$(printf '%s\n' "${@:3}")" ] &&
        { [ $status = 0 ] || grep "the list may be incomplete" "$work/locks.log"; }
}
lists() {
    local said
    said=$(has_locks "$@") || fail "line ${BASH_LINENO[0]}: locks $2: $said $(cat "$work/locks.log")"
}
