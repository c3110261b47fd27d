#!/usr/bin/env bash
# Small files are stored inside the database. They can fill a disk up to its reserve, they can all be
# deleted then, and their space comes back without further writes.
. "$(dirname "$0")/../lib.sh"
mkdir "$work/d1"
mount -t tmpfs -o size=128m tmpfs "$work/d1" || die "no tmpfs"
start_cluster 1
ts 1 config history off >/dev/null || die "history cannot be turned off"
start_mount m --seed "$(host 1)" --host "$(host 9)"

used_percent() { df --output=pcent "$work/d1" | tr -dc 0-9; }
is_nearly_empty() { [ "$(used_percent)" -le 20 ]; }

mkdir "$work/m/files"
python3 - "$work/m/files" <<'END' || die "filling the disk does not end with ENOSPC"
import errno, os, sys
try:
    for number in range(10000):
        with open(f"{sys.argv[1]}/{number}", "wb") as file:
            file.write(os.urandom(20000))
except OSError as error:
    print(number, "files:", error)
    sys.exit(error.errno != errno.ENOSPC or number < 5000)
sys.exit(1)
END
rm -r "$work/m/files" || fail "rm on the full disk: status $?"
wait_for 60 is_nearly_empty || fail "the disk is still $(used_percent) % full"
head -c 50000000 /dev/urandom >"$work/m/large" || fail "the space cannot be used again"
