#!/usr/bin/env bash
# Processes that end in an orderly way after ordinary work cause no sweep: mounts, also across a handover, commands, and
# a node with an HTTP server. Their space has come back all the same. A session is due after 15 s here.
. "$(dirname "$0")/../handover/common.sh"
fast=(--probe-interval 50)
node_options=("${fast[@]}" --log-level debug --http "$(host 1):8080")
start_cluster 1 "${node_options[@]}"
keep_no_snapshots "$(host 1)"
head -c 3M /dev/urandom >"$work/content"

work_in() { # MOUNT
    python3 - "$work/$1" <<'END' || fail "the writes in $1"
import os, sys
os.chdir(sys.argv[1])
def write(name, size):
    with open(name, "wb") as file:
        file.write(os.urandom(size))
for name in "overwritten", "overwritten", "deleted", "replaced", "new":
    write(name, 2 << 20)
os.unlink("deleted")
os.rename("new", "replaced")
unlinked = os.open("unlinked", os.O_CREAT | os.O_WRONLY)
os.unlink("unlinked")
os.write(unlinked, os.urandom(3 << 20))
os.close(unlinked)
paged = os.open("paged", os.O_CREAT | os.O_WRONLY)
for start in 0, 20:
    for block in range(1500):
        os.pwrite(paged, os.urandom(40), block * 8192 + start)
    os.fsync(paged)
os.close(paged)
for name in "overwritten", "replaced", "paged":
    os.unlink(name)
END
}

start_mount idle --seed "$(host 1)" "${fast[@]}"
unmount idle
start_mount writer --seed "$(host 1)" "${fast[@]}"
work_in writer
hand_over writer || fail "the handover ends with status $?"
work_in writer
cp "$work/content" "$work/writer/kept" || fail "cp"
unmount writer
for _ in 1 2; do
    ts 1 put by_command <"$work/content" || fail "put"
    curl -sf -T "$work/content" "http://$(host 1):8080/by_http" || fail "PUT"
done
has_retired() { [ "$(ts 1 status --json | json_number sessions_retired)" = "$1" ]; }
wait_for 30 has_retired 3 || fail "the sessions of the mounts are not retired"
stop_node 1 || fail "the node ends with status $?"
start_node 1 "${node_options[@]}"

swept() { grep -q 'collected the orphaned chunks' "$work/n1.log"; }
is_decided() { swept || [ "$(grep -c 'has ended cleanly' "$work/n1.log")" -ge 4 ]; }
wait_for 120 is_decided || fail "the sessions do not become due"
! swept || fail "a sweep ran: $(grep 'collected the orphaned\|has ended cleanly' "$work/n1.log")"
has_chunks() { [ "$(ts 1 status --json | json_number chunks)" = "$1" ]; }
wait_for 30 has_chunks 9 || fail "$(ts 1 status --json | json_number chunks) chunks remain for three files of 3 MiB"
