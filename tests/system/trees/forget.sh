#!/usr/bin/env bash
# A snapshot that is taken during cp -r or rm -r has the tree in the trash.
# history --forget must not report a complete erasure while a version remains there, or in a renamed directory.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_cluster 3 --partitions 16
says 0 "" config retention none # an automatic snapshot could list the files at their paths
cd "$work" || die "no scratch directory"
mkdir secrets

# Some text for grep, then random bytes, so that the file is stored uncompressed.
put_secret() { # PATH BYTES
    { head -c 30 /dev/urandom | base64 -w 0 && head -c "$2" /dev/urandom; } >"secrets/${1##*/}"
    toystore put "$1" <"secrets/${1##*/}" || die "$1 cannot be stored"
}
is_on_disk() { grep -rqaF -- "$(head -c 40 "secrets/$1")" d[123]; }
forget() { says 0 "erased from all" history --forget "$1"; }

snapshot_at() { hook "toystore --node $(host 1) snapshot $1" "${@:2}"; } # NAME PATTERN...

names_snapshot() { # PATH: the snapshot of the latest hook has a version
    says 1 "may remain in the snapshot of $(tail -n 1 "relay$relays.log")," history --forget "$1"
}

# A copy, just before it gets its name. The next snapshot has later files at the same paths.
put_secret source/inner/small 3000
put_secret source/inner/large 2000000
put_secret source/inner/listed 3000
snapshot_at copying '*/copy' copy
says 0 "" --node "$relay" cp -r source copy
prints source/ ls --at copying
for name in small large; do
    toystore rm copy/inner/$name && toystore put copy/inner/$name later || die "$name cannot be replaced"
done
says 0 "" snapshot later
for name in small large; do
    toystore rm source/inner/$name && toystore rm copy/inner/$name || die "$name cannot be removed"
    forget source/inner/$name
    names_snapshot copy/inner/$name
    is_on_disk $name || die "the snapshot does not keep the copy of $name"
done
says 0 "" snapshot --release copying
says 0 "" rm copy/inner/listed
forget copy/inner/listed

# A tree in the trash, before its first file is deleted.
says 0 "" put removed/inner/note earlier
says 0 "" snapshot earlier
says 0 "" rm removed/inner/note
put_secret removed/inner/note 3000
snapshot_at removing .toystore/config/trash '*/inner'
says 0 "" --node "$relay" rm -r --no-snapshot removed
names_snapshot removed/inner/note
is_on_disk note || die "the snapshot does not keep the removed file"
says 0 "" snapshot --release removing
says 1 "put an empty one there, remove it, and repeat" history --forget removed/inner/note
says 0 "" put removed/inner/note ""
says 0 "" rm removed/inner/note
says 1 "the databases were compacted" history --forget removed/inner/note
is_on_disk note && fail "the removed file remains after the release of the snapshot"

# A renamed directory. Its current file is no old version, under either path.
start_mount mount --seed "$(host 1)"
replace() { echo "$2" >mount/new && mv mount/new "mount/$1" || die "$1 cannot be replaced"; }
mkdir mount/old
replace old/file first
says 0 "" snapshot before-rename
mv mount/old mount/renamed
replace renamed/file second
says 0 "" snapshot after-rename
replace renamed/file third
says 0 "" snapshot last
kill_node 3
says 1 "its directory has another path" history --forget renamed/file
start_node 3
for i in 1 2 3; do wait_for 60 settled $i 3 || die "node 3 does not return"; done
prints first get --at before-rename old/file
forget old/file
prints third get --at last renamed/file

# A failed search prevents the report of success. It follows the erasure, which reads the settings again.
says 0 "" rm source/inner/listed
hook false '.toystore/config/history' '*/listed' '.toystore/config/history' '*/listed'
says 1 "cannot check all snapshots" --node "$relay" history --forget source/inner/listed
says 1 "" get --at later source/inner/listed
