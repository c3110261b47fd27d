#!/usr/bin/env bash
# A program that follows a log, like tail -f, reads every line once, although two mounts append to it.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount a --seed "$(host 1)" --host "$(host 8)"
start_mount b --seed "$(host 1)" --host "$(host 9)"
python3 "$(dirname "$0")/follow_appends.py" "$work/a" "$work/b" || fail "the reader has not got what the file has"

# Without a quorum, the reader gets its mount's append all the same, and the append is kept.
python3 - "$work/a/outage" "${pid_of[2]}" "${pid_of[3]}" <<'END' || fail "an append cannot be read without a quorum"
import os, signal, sys
writer = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
os.fsync(writer)
reader = os.open(sys.argv[1], os.O_RDONLY)
for pid in sys.argv[2:]:
    os.kill(int(pid), signal.SIGSTOP)
try:
    os.write(writer, b"kept\n")
    assert os.read(reader, 100) == b"kept\n"
finally:
    for pid in sys.argv[2:]:
        os.kill(int(pid), signal.SIGCONT)
os.close(writer)
END
[ "$(cat "$work/b/outage")" = kept ] || fail "the append of the outage is not stored once"
