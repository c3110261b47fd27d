#!/usr/bin/env bash
# A mount is killed, or crashes, while its kernel forgets pages of a file that somebody reads: that waits
# for the reader, and he for an answer. The process ends all the same, and the mount point is free.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount first --seed "$(host 1)"
head -c 30000000 /dev/urandom >"$work/first/file" && sync "$work/first/file" || fail "a file cannot be written"

# The fsync fails, since nobody answers: what the kernel has of the file does not hold any more.
read_and_lose() { # MOUNT
    mkfifo "$work/ready-$1" "$work/go-$1" "$work/lost-$1"
    python3 - "$work" "$1" <<'END' &
import os, sys, time
work, mount = sys.argv[1:]
file = os.open(f"{work}/{mount}/file", os.O_RDWR)
os.pread(file, 10, 0)
open(f"{work}/ready-{mount}", "w").close()
open(f"{work}/go-{mount}").close()
os.pwrite(file, b"x" * 4096, 0)
reader = os.fork()
try:
    if reader == 0:
        time.sleep(3) # he still waits when the other one does not any more
        os.pread(file, 10, 20000000)
    else:
        os.fsync(file)
except OSError:
    if reader != 0:
        open(f"{work}/lost-{mount}", "w").close()
END
    cat "$work/ready-$1"
}
ended() { ! kill -0 "$1" 2>/dev/null; }
for m in killed crashed; do
    start_mount "$m" --seed "$(host 1)" -o timeout=6
    read_and_lose "$m"
done
kill -STOP "${pid_of[1]}" "${pid_of[2]}" "${pid_of[3]}"
for m in killed crashed; do : >"$work/go-$m"; done
for m in killed crashed; do cat "$work/lost-$m"; done
kill -KILL "${pid_of[killed]}"
kill -ABRT "${pid_of[crashed]}"
for m in killed crashed; do
    if ! wait_for 60 ended "${pid_of[$m]}"; then
        fail "$m: the process does not end"
        umount -f "$work/$m" # or nobody could wait for it
    fi
    timeout 60 stat "$work/$m" 2>"$work/error"
    grep -q "not connected" "$work/error" || fail "$m: the mount point hangs: $(cat "$work/error")"
    wait_for 60 umount "$work/$m" || fail "$m: umount"
done
kill -CONT "${pid_of[1]}" "${pid_of[2]}" "${pid_of[3]}"
