#!/usr/bin/env bash
# One of three nodes has three disks. A bad sector, a hung disk and a pulled disk fail no request and
# heal without a command; an unmounted disk is not filled, a foreign one is refused, and a drained
# one can be unmounted.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/bodies.sh"
export FAULTS_FILE=$work/fault
disks=("$work/hdd1" "$work/hdd2" "$work/hdd3")

new_disk() { mkdir -p "$1" && mount -t tmpfs -o size=256m tmpfs "$1" || die "cannot mount $1"; }
start_with_disks() { # [OPTION...]
    : >"$work/n2.log"
    FAULTS_DIRECTORY=$work/hdd LD_PRELOAD=$BUILD/tests/system/libfaults.so \
        start_node 2 --disk "${disks[0]}" --disk "${disks[1]}" --disk "${disks[2]}" "$@"
}
logs() { wait_for 60 grep -q "$1" "$work/n2.log" || fail "the log does not say '$1'"; }
is_complete() { [ "$(contents "${disks[@]}")" = "$(contents "$work/d1")" ]; }
completes() { wait_for 90 is_complete || die "$1: node 2 has other chunks than node 1"; }
written=0
use() { # WHEN: writes and reads through node 2
    written=$((written + 1))
    ts 2 put "file$written" <"$work/small" || fail "$1: put: status $?"
    ts 2 put "word$written" word || fail "$1: a small put: status $?"
    ts 2 get large | cmp -s - "$work/large" || fail "$1: a file cannot be read"
}

for disk in "${disks[@]}"; do new_disk "$disk"; done
start_node 1 --partitions 16
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_with_disks
start_node 3
for i in 1 2 3; do wait_for 60 settled "$i" 3 || die "node $i is not in the layout"; done
head -c 30M /dev/urandom >"$work/large"
head -c 1M /dev/urandom >"$work/small"
ts 1 put large <"$work/large" || die "put: status $?"
completes "at first"
for disk in "${disks[@]}"; do [ "$(count_bodies "$disk")" -gt 0 ] || die "$disk has no chunks"; done
[ ! -e "$work/d2/packs" ] || fail "there are chunks on the metadata disk"

# ---- a bad sector ----
read -r file offset _ < <(bodies "${disks[0]}")
echo "read 5 ${file#"$work"} $offset" >"$FAULTS_FILE"
out=$(ts 1 repair 2>&1) || fail "repair: status $?: $out"
grep -q '^n2: .* 1 damaged' <<<"$out" || fail "repair does not report the bad sector: $out"
logs "is damaged (packs/.*Input/output error"
logs "the damaged copy of .* is replaced"
rm "$FAULTS_FILE"
completes "after a bad sector"

# ---- a disk that hangs ----
echo "hang 1 /hdd1/" >"$FAULTS_FILE"
use "with a hung disk"
rm "$FAULTS_FILE"
completes "after a hung disk"

# ---- a disk that is pulled under load ----
# Reads repair the chunks that they miss, so nothing reads this file.
head -c 20M /dev/urandom | ts 1 put unread || die "put: status $?"
completes "before a disk is pulled"
bodies "${disks[0]}" "${disks[2]}" | sort >"$work/before"
(while [ ! -e "$work/enough" ]; do use "with a pulled disk" && touch "$work/used"; done) &
load=$!
wait_for 60 test -e "$work/used" || die "the load does not run"
echo "all 5 /hdd2/" >"$FAULTS_FILE"
logs "disk ${disks[1]} is absent"
umount -l "${disks[1]}"
rm "$FAULTS_FILE" "$work/used"
wait_for 60 test -e "$work/used" || die "the load does not go on"
touch "$work/enough"
wait "$load"
[ ! -s "$work/failures" ] || die "requests have failed"

# It is not there at the next start either, and is given up after 600 probe intervals.
stop_node 2 || fail "node 2 stops with status $?"
start_with_disks --probe-interval 20
logs "disk ${disks[1]} is absent: it is not mounted"
logs "disk ${disks[1]} has failed"
has_all_again() { [ "$(contents "${disks[@]}" | uniq)" = "$(contents "$work/d1")" ]; }
wait_for 90 has_all_again || die "the chunks of the pulled disk are not fetched"
[ -z "$(bodies "${disks[0]}" "${disks[2]}" | sort | comm -13 - "$work/before")" ] ||
    fail "chunks of the good disks were fetched again"
[ -z "$(ls -A "${disks[1]}")" ] || fail "the mount point was written to: $(ls -A "${disks[1]}")"
kill_node 2
start_with_disks
wait_for 60 settled 2 3 || die "node 2 does not come back"

# ---- a new disk in its place takes the chunks of a drained one ----
new_disk "${disks[1]}"
logs "disk ${disks[1]} is absent"
[ -z "$(ls -A "${disks[1]}")" ] || fail "an empty disk was taken for a new one"
touch "${disks[1]}/NEW"
logs "disk ${disks[1]} is new"
wait_for 60 ts 2 disks drain n2 "${disks[0]}" || fail "the drain fails"
[ "$(count_bodies "${disks[0]}")" = 0 ] || fail "the drained disk has chunks"
completes "after the drain"
wait_for 20 umount "${disks[0]}" || fail "the drained disk is still in use"

# ---- disks of others ----
refused() { # WORDS OPTION...
    timeout 60 toystored --data "$work/other" --host "$(host 9)" "${@:2}" >"$work/out" 2>&1
    [ $? = 1 ] && grep -q -- "$1" "$work/out" || fail "${*:2}: $(cat "$work/out")"
}
refused "--disk ${disks[2]}: it belongs to the node \"n2\" .* of the cluster \"toystore\"" --disk "${disks[2]}"
refused "--disk $work/d1: the directory holds other files" --disk "$work/d1"
