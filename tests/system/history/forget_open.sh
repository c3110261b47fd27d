#!/usr/bin/env bash
# history --forget waits for chunks that are about to be deleted, and erases nothing while a file keeps them open.
# shellcheck source=tests/system/history/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/system/cli/open_holders.sh
. "$(dirname "$0")/../cli/open_holders.sh"
start_cluster 1 --partitions 16 --http "$(host 1):8001" "${production_probes[@]}"
start_mount a --name a --seed "$(host 1)" "${production_probes[@]}"
start_mount b --name b --seed "$(host 1)" "${production_probes[@]}"

# Some text for grep, then random bytes, so that the file is stored uncompressed.
make_secret() { # NAME [BYTES]
    { head -c 30 /dev/urandom | base64 -w 0 && head -c "${2:-1000000}" /dev/urandom; } >"$work/$1"
    toystore put "dir/$1" <"$work/$1" || die "cannot write $1"
    on_disk "$1" || die "$1 cannot be found on the disk even before --forget"
}
on_disk() { grep -rqaF "$(head -c 40 "$work/$1")" "$work/d1"; }
is_refused() { # NAME
    says 1 "dir/$1: nothing was erased, because a mount still has it open: $work/a on a; close the file" \
        history --forget "dir/$1"
}
erases() { # NAME STATUS TEXT
    says "$2" "$3" history --forget "dir/$1"
    ! on_disk "$1" || fail "$1 is still on the disk"
}
erased="erased from all snapshots and disks"

toystore put dir/unlisted "an old version" || die "cannot write"
for name in removed open edited; do make_secret $name; done
says 0 "" snapshot first

# Another file's garbage stays open throughout, and does not matter.
head -c 1000000 /dev/urandom | toystore put other/removed
keep_open "$work/a/other/removed"
toystore rm other/removed

toystore rm dir/removed
erases removed 0 "$erased"

# No snapshot lists this file, and the mount that removes it still holds its garbage.
toystore rm dir/unlisted
make_secret unlisted
openers=()
for name in unlisted open edited; do
    keep_open "$work/a/dir/$name"
    openers+=("$opener")
done
exec 3<"$work/a/dir/open"
toystore rm dir/open
head -c 1000040 /dev/urandom | dd of="$work/b/dir/edited" conv=notrunc,fsync bs=2M iflag=fullblock status=none
rm "$work/b/dir/unlisted"
for name in unlisted open edited; do is_refused $name; done
cmp - "$work/open" <&3 || fail "the open file is no longer readable"
exec 3<&-

# The chunks outlast the tombstones of their files, and a snapshot that does not show them.
says 0 "" collect
has_collected() { [ "$(status_number 1 tombstones)" = 0 ]; }
wait_for 60 has_collected || fail "the tombstones stay"
says 0 "" snapshot second
kill "${openers[@]}"
for name in open edited unlisted; do erases $name 0 "$erased"; done

for name in first second; do says 0 "" snapshot --release $name; done
says 0 "" config history off
make_secret plain 30000000 # more than the sockets hold
keep_open "$work/a/dir/plain"
curl -s --limit-rate 50k -o "$work/download" "http://$(host 1):8001/dir/plain" &
download=$!
wait_for 30 test -s "$work/download" || die "the download does not begin"
toystore rm dir/plain
is_refused plain
kill "$opener"
says 1 "because n1 still has it open, as for an HTTP or S3 download" history --forget dir/plain
kill "$download"
erases plain 1 "the databases were compacted"
