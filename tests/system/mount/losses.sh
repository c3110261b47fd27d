#!/usr/bin/env bash
# A mount that drops data of which no program has learned logs the path, exits with 32, and leaves a
# health warning that stays until it is acknowledged.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
mkdir "$work/d1"
mount -t tmpfs -o size=200m tmpfs "$work/d1" || die "no tmpfs"
start_cluster 1 --http 8001
url=http://127.0.0.1:8001/.toystore
m=$work/m

start() { start_mount m --seed "$(host 1)" -o timeout=3; }
ends_with() { # STATUS
    local status=0
    wait "${pid_of[m]}" || status=$?
    unset 'pid_of[m]'
    [ $status = "$1" ] || fail "the mount exits with $status instead of $1"
}
fill_disk() {
    fallocate -l "$(($(df --output=avail -B1 "$work/d1" | tail -n 1) - (2 << 20)))" "$work/d1/filler"
}
is_reported() { # PATH
    wait_for 30 lists_loss 1 "^    $1\$" || fail "$1 is not listed: $(ts 1 losses 2>&1)"
    grep -q "error: data lost: $1: " "$work/m.log" || fail "the log does not name $1"
}
warns() { # TEXT
    local said
    said=$(ts 1 status 2>&1 >/dev/null) && return 1
    grep -q "acknowledged data was lost: $1" <<<"$said"
}

# A program that gets the error itself causes no warning.
start
mkdir -p "$m/a/b"
head -c 100000 /dev/urandom | tee "$work/data" >"$m/a/b/mapped"
fill_disk
cp "$work/data" "$m/a/b/copied" 2>/dev/null && fail "a copy onto a full disk succeeds"
echo small >"$m/a/b/$(printf %0200d 0)" 2>/dev/null
umount "$m" || die "umount"
ends_with 0
ts 1 losses || fail "an error that the program has seen is a loss"

# Nobody sees the close of a redirection, of a process that exits, or of a mapping.
start
python3 -c 'import os; os.write(1, os.urandom(50000))' >"$m/a/b/redirected" || die "the write has failed"
is_reported a/b/redirected
grep -q "a disk was full" <(ts 1 losses 2>&1) || fail "the cause is not named"
seen=$(ts 1 losses --json | json_number last)
python3 -c 'import os, sys; os.write(os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT), os.urandom(9000)); os._exit(0)' \
    "$m/a/b/exited" || die "the write has failed"
is_reported a/b/exited
python3 - "$m/a/b/mapped" <<'PYTHON' || die "the mapping has failed"
import ctypes, mmap, os, sys
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p
file = os.open(sys.argv[1], os.O_RDWR)
address = libc.mmap(None, ctypes.c_size_t(65536), mmap.PROT_WRITE, mmap.MAP_SHARED, file, ctypes.c_long(0))
os.close(file)
ctypes.memmove(address, os.urandom(65536), 65536)
PYTHON
is_reported a/b/mapped

# An acknowledgement leaves the losses that came after the listing.
ts 1 losses --acknowledge "$seen" || fail "acknowledging on a full disk: status $?"
lists_loss 1 a/b/redirected && fail "the acknowledged loss is still listed"
lists_loss 1 a/b/exited || fail "a later loss was acknowledged too"
ts 1 losses --acknowledge 999
[ $? = 1 ] || fail "a loss that has not happened yet can be acknowledged"
for words in --acknowledge 1 "--acknowledge 0" "--acknowledge all"; do
    # shellcheck disable=SC2086
    ts 1 losses $words 2>/dev/null
    [ $? = 2 ] || fail "losses $words is no usage error"
done
umount "$m" || die "umount"
ends_with 32

# The warning outlasts the mount, the full disk and a restart, at every entry point.
rm "$work/d1/filler"
kill_node 1
start_node 1 --http 8001
wait_for 30 curl -sf $url/health || die "node 1 does not come back"
curl -sf $url/status | grep -q '"what": "data_lost"' || fail "the status page has no warning"
curl -sf $url/metrics | grep -q '^toystore_losses [1-9]' || fail "the metrics have no loss"
wait_for 30 warns a/b/mapped || fail "status does not warn"
acknowledge_losses 1 || fail "acknowledge: status $?"
curl -sf $url/metrics | grep -q '^toystore_losses 0' || fail "the metrics keep the loss"
ts 1 status --wait 30 >/dev/null || fail "the warning stays after its acknowledgement"

# Without a quorum at its end, the mount leaves the loss on its machine.
lose_without_quorum() { # NAME
    start
    python3 - "$m/a/$1" "${pid_of[1]}" "${pid_of[m]}" <<'PYTHON' || die "cannot write $1"
import os, signal, sys
file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
os.write(file, b"first")
os.fsync(file)
os.kill(int(sys.argv[2]), signal.SIGKILL)
os.write(file, b"second")
os.kill(int(sys.argv[3]), signal.SIGTERM)
PYTHON
    ends_with 32
    kill_node 1 2>/dev/null
    start_node 1
    XDG_STATE_HOME=$work/elsewhere wait_for 30 ts 1 status || fail "the cluster knows of $1 already"
}
lose_without_quorum by_command
warns a/by_command || fail "status does not deliver the loss"
acknowledge_losses 1
ts 1 losses || fail "the loss is delivered twice"
lose_without_quorum by_mount
start
XDG_STATE_HOME=$work/elsewhere is_reported a/by_mount
umount "$m" || die "umount"
ends_with 0
[ -z "$(find "$XDG_STATE_HOME/toystore/.losses" -type f)" ] || fail "delivered losses stay on the machine"

# fsync finds that the published version is gone, as after a power cut.
stop_node 1
cp -a "$work/d1" "$work/earlier"
start_node 1
start_mount m --seed "$(host 1)" -o timeout=8
wait_for 30 mkdir -p "$m/a/b" || die "node 1 does not come back"
exec 7>"$m/a/vanished"
echo text >&7 || die "cannot write"
mkdir "$m/a/b/made" || die "cannot mkdir"
kill_node 1
find "$work/d1" -mindepth 1 -delete
cp -a "$work/earlier/." "$work/d1"
start_node 1 7>&-
syncs_in_vain() { ! dd if=/dev/null conv=fsync status=none >&7 && lists_loss 1 " vanished: "; }
wait_for 60 syncs_in_vain || fail "fsync does not report the lost version"
is_reported a/vanished
sync "$m/a/b" && fail "the fsync of a directory succeeds, although a new name in it is gone"
is_reported a/b/made
sync "$m/a/b" || fail "the lost name fails the next fsync too"
