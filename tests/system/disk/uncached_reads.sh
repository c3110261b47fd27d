#!/usr/bin/env bash
# With nothing cached, no request and no background job makes the event loop read the database.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/lib/table_reads.sh
. "$system_tests/lib/table_reads.sh"
m=$work/m options=(--disk "$work/a" --disk "$work/b")
mkdir "$work"/{a,b}
watch_table_reads 1
start_cluster 1 "${options[@]}"
keep_no_snapshots "$(host 1)"
start_mount m --seed "$(host 1)"

head -c $((3 << 20)) /dev/urandom >"$work/large"
head -c 5000 /dev/urandom >"$work/small"
mkdir "$m"/{small,large,clones,doomed}
for n in {1..40}; do cp "$work/small" "$m/small/$n"; done
for n in {1..4}; do
    cp "$work/large" "$m/large/$n"
    cp "$work/large" "$m/doomed/$n"
    sync "$m"/{large,doomed}/"$n"
    cp "$m/large/$n" "$m/clones/$n"
    cp "$m/doomed/$n" "$m/doomed/clone-$n"
done
# Its record becomes a value file, after which each write looks for the file that it replaces.
python3 -c 'import os, sys
os.setxattr(sys.argv[1], "user.large", os.urandom(60000))' "$m/large/1" || die "no large record"
umount "$m" && wait "${pid_of[m]}"
restart_uncached "${options[@]}"
find "$work/d1/values" -type f | grep -q . || fail "no record is in a value file"
on_loop=$(table_reads on_loop)
start_mount m --seed "$(host 1)"

# stays_off_loop COMMAND...: it must succeed, and read tables only on threads.
stays_off_loop() {
    local on_threads
    on_threads=$(table_reads on_threads)
    "$@" >/dev/null || fail "$1: status $?"
    echo "$1: $(($(table_reads on_threads) - on_threads)) reads on threads"
    (($(table_reads on_threads) > on_threads)) || fail "$1 has read no table"
    (($(table_reads on_loop) == on_loop)) || fail "$1: the loop has read $(($(table_reads on_loop) - on_loop)) times"
    on_loop=$(table_reads on_loop)
}

list() { [ "$(find "$m/small" -type f | wc -l)" = 40 ]; }
read_small() { for n in {1..20}; do cmp "$work/small" "$m/small/$n" || return; done; }
read_chunks() { cmp "$work/large" "$m/large/1" && cmp "$work/large" "$m/large/2"; }
read_clones() { cmp "$work/large" "$m/clones/2" && cmp "$work/large" "$m/clones/3"; }
overwrite_small() { for n in {21..30}; do ts 1 put "small/$n" new || return; done; }
write_chunks() { cp "$work/large" "$m/large/new" && sync "$m/large/new"; }
clone() { cp "$m/large/4" "$m/clones/new" && sync "$m/clones/new"; }
bodies_kib_below() { (($(du -skc "$work"/{a,b} | awk 'END { print $1 }') < $1)); }
delete() { rm -r "$m"/doomed "$m"/small/3? && wait_for 60 bodies_kib_below $((17 << 10)); }
count() { ts 1 du; }
check() { ts 1 check; }
repair() { ts 1 repair; }
drain() { ts 1 disks drain n1 "$work/a" && read_clones; }

for step in list read_small read_chunks read_clones overwrite_small write_chunks clone delete count check repair drain; do
    stays_off_loop "$step"
done
