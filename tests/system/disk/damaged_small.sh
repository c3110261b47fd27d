#!/usr/bin/env bash
# A node alone cannot read some small files of a mount: each of them is EIO at once, and all others are
# whole. Such a file can be removed, overwritten and moved onto; nothing takes it for one that is not
# there. Directories, which have no value, are whole again.
. "$(dirname "$0")/../lib.sh"
start_node 1 --partitions 16
wait_for 20 settled 1 1 || die "node 1 does not come up"
start_mount m --seed "$(host 1)"
mkdir "$work/m/dir"
for n in {10..49}; do
    head -c 3000 /dev/urandom >"$work/f$n"
    cp "$work/f$n" "$work/m/dir/f$n" || die "cp"
done
umount "$work/m"
stop_node 1
for _ in 1 2; do # what the log holds goes to tables
    start_node 1
    wait_for 20 settled 1 1 || die "node 1 does not come back"
    stop_node 1
done
table=$(ls -S "$work"/d1/db/*.sst | head -n 1)
for at in 20000 30000 40000 50000 60000 70000; do
    printf 'flipped' | dd of="$table" bs=1 seek=$at conv=notrunc status=none
done
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come back from a damaged table"
start_mount m --seed "$(host 1)" -o timeout=3600 # so that no EIO comes from a timeout
cd "$work/m/dir" || die "the directory is gone"
damaged=()
for n in {10..49}; do
    if ! timeout 60 cat "f$n" >"$work/out" 2>"$work/err"; then
        damaged+=("f$n")
        grep -q "Input/output error" "$work/err" || die "f$n hangs, or has another error: $(cat "$work/err")"
    else
        cmp "$work/out" "$work/f$n" || fail "f$n has other bytes"
    fi
done
[ ${#damaged[@]} -ge 6 ] && [ ${#damaged[@]} -le 30 ] || die "not some files are damaged: ${damaged[*]}"
f=("${damaged[@]}")

! (set -C && echo x >"${f[0]}") 2>/dev/null || fail "a damaged file is taken for one that is not there"
! touch "${f[0]}" 2>/dev/null || fail "touch makes a damaged file an empty one"
! cat "${f[0]}" 2>/dev/null || fail "a damaged file has become readable"
rm "${f[0]}" || fail "rm"
[ ! -e "${f[0]}" ] || fail "a removed file is there"
echo new >"${f[1]}" || fail "a damaged file cannot be overwritten"
[ "$(cat "${f[1]}")" = new ] || fail "what was written over it is not there"
echo moved >other
mv other "${f[2]}" || fail "nothing can be moved onto a damaged file"
[ "$(cat "${f[2]}")" = moved ] || fail "what was moved onto it is not there"
ts 1 put "dir/${f[3]}" <<<put || fail "put"
[ "$(cat "${f[3]}")" = put ] || fail "what was put over it is not there"
ts 1 rm "dir/${f[4]}" || fail "toystore rm"
cd /
rm -r "$work/m/dir" || fail "the directory cannot be removed with what is damaged"
umount "$work/m"

# Status says what helps: to start it again, then to remove what that has put aside.
says() { ts 1 status 2>&1 >/dev/null | grep -q "$1"; }
wait_for 20 says "database of n1 cannot be read.*restart the node" || fail "status: $(ts 1 status 2>&1)"
warning_raised 1 store_damaged
stop_node 1
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come back"
wait_for 20 says "rm -r $work/d1/aside-" || fail "status: $(ts 1 status 2>&1)"
warning_ended 1 store_damaged
warning_raised 1 kept_aside
sh -c "$(warning_field 1 kept_aside remedy | sed 's/.*(\(rm .*\))$/\1/')" || fail "the remedy fails"
warning_ended 1 kept_aside
wait_for 20 is_well_once_acknowledged 1 || fail "not all is well without the damaged files"

# The table that holds the directory cannot be opened at all: what stands in the log is found below it.
ts 1 put old/before x
stop_node 1
for _ in 1 2; do
    start_node 1
    wait_for 20 settled 1 1 || die "node 1 does not come back"
    stop_node 1
done
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come back"
ts 1 put old/after y
stop_node 1
truncate -s 100 "$(ls -S "$work"/d1/db/*.sst | head -n 1)"
start_node 1
wait_for 20 settled 1 1 || die "node 1 does not come back without a table"
[ "$(ts 1 get old/after)" = y ] || fail "what was put later is lost with its directory"
