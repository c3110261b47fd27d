#!/usr/bin/env bash
# history --forget reports no erasure while the file lives on in the trash, in an unfinished copy, or under another name.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_cluster 1 --partitions 16
says 0 "" config retention none
start_mount mount --seed "$(host 1)"
cd "$work" || die "no scratch directory"
mkdir secrets

# Some text for grep, then random bytes, so that the file is stored uncompressed.
put_secret() { # PATH BYTES
    { head -c 30 /dev/urandom | base64 -w 0 && head -c "$2" /dev/urandom; } >"secrets/${1##*/}"
    toystore put "$1" <"secrets/${1##*/}" || die "$1 cannot be stored"
}
is_on_disk() { grep -rqaF -- "$(head -c 40 "secrets/$1")" d1; }
erases() { # PATH STATUS MESSAGE
    says "$2" "$3" history --forget "$1"
    ! is_on_disk "${1##*/}" || fail "$1 remains on the disk"
}
hook() { # HOST_NUMBER COMMAND PATTERN...
    python3 "$trees_tests/hook_relay.py" "$(host "$1")" "$(host 1)" "${@:2}" >"relay$1.log" 2>&1 &
    pid_of[relay$1]=$!
    wait_for 30 grep -q listening "relay$1.log" || die "the relay does not start"
}

# The file, or its other hard link, is in a tree that no node has begun to delete.
put_secret removed/small 3000
says 0 "" rm -r --no-wait removed
erases removed/small 0 "erased from all"
put_secret kept/linked 100000
mkdir mount/links && ln mount/kept/linked mount/links/other || die "no hard link"
says 0 "" snapshot linked
says 0 "" rm kept/linked
says 0 "" rm -r --no-wait links
erases kept/linked 0 "erased from all"

# Its record outlives the last of several names for a while.
put_secret kept/twice 3000
ln mount/kept/twice mount/kept/again || die "no hard link"
says 0 "" snapshot twice
rm mount/kept/twice mount/kept/again
erases kept/twice 0 "erased from all"

# Its directory was renamed.
put_secret old/moved 3000
says 0 "" snapshot before-rename
mv mount/old mount/new
says 1 "it exists under another name" history --forget old/moved
says 0 "" rm new/moved
erases old/moved 0 "erased from all"

# A copy has a clone, and is paused just before it gets its name.
put_secret source/cloned 3000
says 0 "" snapshot source
hook 11 "touch paused; until [ -e resume ]; do sleep 0.1; done" '*/cloned' '*/cloned' '*/copy'
mkdir mount/target && sync mount/target
toystore --node "$(host 11)" cp -r source target/copy &
wait_for 60 test -e paused || die "the copy is not paused"
says 0 "" rm source/cloned
says 1 "may remain in the unfinished copy target/copy" history --forget source/cloned
touch resume
wait $! || fail "the copy fails"

# Only the trash of a snapshot has a clone.
put_secret original/inner/copied 3000
says 0 "" cp -r original duplicate
hook 12 "toystore --node $(host 1) snapshot freeing" .toystore/config/trash '*/inner'
says 0 "" --node "$(host 12)" rm -r --no-snapshot duplicate
says 0 "" rm original/inner/copied
says 1 "a copy of the file remains in the snapshot" history --forget original/inner/copied
is_on_disk copied || die "the snapshot does not keep the clone"

# With snapshots off, the message says that the disks are clean.
for name in linked twice before-rename source freeing; do says 0 "" snapshot --release $name; done
says 0 "" config history off
put_secret unsaved/last 3000
says 0 "" rm -r --no-wait unsaved
erases unsaved/last 1 "the databases were compacted"
