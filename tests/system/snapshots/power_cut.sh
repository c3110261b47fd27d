#!/usr/bin/env bash
# power_cut.sh [SEED]: all nodes lose power right after a snapshot is listed. The snapshot still has
# small, large, cloned and erasure-coded files, none of which was fsynced, and which were replaced
# since. That holds for named and automatic snapshots, after a failed fsync, and with a node down.
seed=${1:-$RANDOM}
# shellcheck source=tests/system/disk/power.sh
. "$(dirname "$0")/../disk/power.sh"
echo "seed $seed"
nodes=(1 2 3 4 5)
files=(small medium full large clone coded/large)

start_all() {
    local i
    for i in "${nodes[@]}"; do start_powered "$i" --partitions 16; done
    for i in "${nodes[@]}"; do wait_for 90 settled "$i" 5 || die "node $i is not well"; done
}

write_files() { # NAME: new contents for all files, which are also kept in $work/NAME
    local file
    mkdir -p "$work/$1/coded"
    echo "$1" >"$work/$1/small"
    head -c 20000 /dev/urandom >"$work/$1/medium"
    head -c 32768 /dev/urandom >"$work/$1/full" # only this old value needs a copy
    for file in large coded/large; do head -c 5000000 /dev/urandom >"$work/$1/$file"; done
    cp "$work/$1/large" "$work/$1/clone"
    for file in small medium full large coded/large; do
        ts 1 put "$1/$file" <"$work/$1/$file" || die "put $1/$file"
    done
    start_mount m --seed "$(host 1)"
    cp --reflink=auto "$work/m/$1/large" "$work/m/$1/clone" || die "cp $1/large"
    umount "$work/m"
}

prepare() { # NAME
    ts 1 put "$1/coded/first" text || die "put $1/coded/first"
    ts 1 class "$1/coded" coded >/dev/null || die "class $1/coded"
}

# Replaces only the small files: replacing a large one would fsync its chunks.
cut_and_check() { # NAME SNAPSHOT
    local file
    for file in full small medium; do ts 1 put "$1/$file" replaced || fail "replace $1/$file"; done
    lose_power "${nodes[@]}"
    start_all
    for file in "${files[@]}"; do
        ts 2 get --at "$2" "$1/$file" | cmp - "$work/$1/$file" || fail "$1/$file in snapshot $2"
    done
}

newest_snapshot() { ts 1 history --json | grep -o '"time": *"[^"]*"' | sort | tail -n 1 | awk -F'"' '{print $4}'; }
shows_last_file() { ts 1 get --at "$(newest_snapshot)" "$1/clone" | cmp -s - "$work/$1/clone"; }

new_boot
start_all
ts 1 config stripe 3 >/dev/null || die "config stripe"
has_stripe() { [ "$(ts 1 config stripe)" = "stripe 3" ] && settled 1 5; }
wait_for 60 has_stripe || die "the stripe does not settle"
for name in named failing automatic; do prepare "$name"; done

echo "a named snapshot"
write_files named
ts 1 snapshot first || die "snapshot first"
cut_and_check named first

echo "the fsyncs of one node's packs fail"
echo "sync 5 /packs/" >"$work/fault3"
write_files failing
ts 1 snapshot second || die "snapshot second"
grep -q "fsync of packs/.* failed" "$work/n3.log" || fail "no fsync has failed"
rm "$work/fault3"
cut_and_check failing second

echo "an automatic snapshot while a node is down"
# The nodes would sync the packs unasked before a minute that is more than 25 s away.
minute_is_near() { ((EPOCHSECONDS % 60 >= 47 && EPOCHSECONDS % 60 < 55)); }
wait_for 70 minute_is_near || die "the clock stands still"
write_files automatic
kill_node 5
wait_for 150 shows_last_file automatic || die "no automatic snapshot is listed"
cut_and_check automatic "$(newest_snapshot)"
