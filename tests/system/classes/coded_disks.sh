#!/usr/bin/env bash
# Shards and shared bodies on disks that are full or absent.
# shellcheck source=tests/system/classes/common.sh
. "$(dirname "$0")/common.sh"

plug() { mount --bind "$work/platter$1" "$work/hdd$1" || die "cannot mount disk $1"; }
unplug() {
    umount -l "$work/hdd$1"
    wait_for 60 grep -q "disk $work/hdd$1 is absent" "$work/n$1.log" || die "disk $1 is not absent"
}
start_with_disk() { start_node "$1" --disk "$work/hdd$1" "${options[@]}"; }
all_settled() { # MEMBERS
    local i
    for ((i = 1; i <= $1; i++)); do wait_for 120 settled "$i" "$1" || die "node $i does not settle"; done
}
for i in 1 2 3 4 5; do
    mkdir "$work/platter$i" "$work/hdd$i"
    mount -t tmpfs -o size=128m tmpfs "$work/platter$i" || die "cannot create disk $i"
    plug "$i"
done
start_with_disk 1
all_settled 1
for i in 2 3 4; do start_with_disk "$i"; done
all_settled 4
keep_no_snapshots "$(host 1)"
says 0 "2+2" config stripe 2
all_settled 4
start_mount m --seed "$(host 1)" --probe-interval 500
m=$work/m
mkdir "$m"/{coded,old}
says 0 "" class coded coded
random_file data $((4 * MIB))
write_coded() { dd if="$work/data" of="$m/coded/$1" bs=1M conv=fsync status=none; }
is_two_plus_two() { "${@:2}" && has_cost "$1" 199 202; }
wait_for 60 is_two_plus_two coded write_coded original || die "the file is not coded"
cp "$work/data" "$m/old/file"
wait_for 120 toystore status --wait 5 || die "the cluster is not well"

echo "with two full disks, shards are refused, clones are not, and nothing is lost"
for i in 1 2; do cat /dev/zero >"$work/platter$i/filler" 2>/dev/null; done
write_coded refused 2>"$work/error" && fail "a write to full disks succeeds"
grep -q "No space" "$work/error" || fail "the write fails with: $(cat "$work/error")"
toystore class old coded --rewrite 2>"$work/error" && fail "a conversion to full disks succeeds"
grep -qi "space\|full" "$work/error" || fail "the conversion fails with: $(cat "$work/error")"
cp "$m/coded/original" "$m/coded/clone" || fail "a clone needs no space on these disks"
sync "$m/coded/clone" || fail "fsync of the clone"
holds data old/file coded/{original,clone}
rm -f "$work"/platter[12]/filler "$m"/coded/{refused,original}
wait_for 120 is_two_plus_two old toystore class old --rewrite || fail "the conversion does not go on"
holds data old/file coded/clone
wait_for 120 toystore status --wait 5 || die "the cluster is not well"

echo "a node that leaves keeps the shards on its absent disk, also those of a clone"
for i in 1 2 3; do unplug "$i"; done
start_with_disk 5
all_settled 5
ts 2 leave >"$work/leave" 2>&1 &
leave=$!
wait_for 60 settled 1 4 || die "node 2 stays in the layout"
has_left() { ! kill -0 "$leave" 2>/dev/null; }
! wait_for 3 has_left >/dev/null || die "node 2 has left without handing over its shards"
plug 2
is_readable() { toystore get "$1" | cmp - "$work/data"; }
wait_for 60 is_readable coded/clone || fail "the shards of the clone are gone"
wait_for 60 is_readable old/file || fail "the shards of the converted file are gone"
plug 1
plug 3
wait_for 120 has_left || die "node 2 does not leave once the disks are back"
wait "$leave" || fail "leave: status $?: $(cat "$work/leave")"
stop_node 2
holds data old/file coded/clone
