#!/usr/bin/env bash
# full_of_empty_files.sh [FREE_KIB]: empty files cannot take the space that deletions need.
# shellcheck source=tests/system/full/lib.sh
. "$(dirname "$0")/lib.sh"
start_small_cluster 1
toystore config history off >/dev/null || die "history stays on"
mkdir "$work/m/empty"
fill 1
truncate -s -"${1:-2600}K" "$work/d1/filler"
python3 - "$work/m/empty" <<'END' || die "creating files does not end with ENOSPC"
import errno, os, sys
try:
    for number in range(100000):
        os.mknod(f"{sys.argv[1]}/{os.urandom(120).hex()}")
except OSError as error:
    print(number, "files:", error)
    sys.exit(error.errno != errno.ENOSPC)
sys.exit(1)
END
rm -r "$work/m/empty" || fail "rm on the full disk: status $?"
