#!/usr/bin/env bash
# A cluster of the first version is upgraded, one process after the other, while mounts write. What
# only the new version understands is allowed once the last process of the old one has gone; from then
# on none comes in any more: no node, no mount, no command line. Who says no Hello always may.
. "$(dirname "$0")/../lib.sh"
old=$BUILD/tests/system
newest=$(sed -n 's/^#define PROTOCOL_HIGH //p' "$(dirname "$0")/../../../node/wire/messages.h")

write_on() { # MOUNT: until $work/enough-MOUNT is there; each value is read back at once
    local n
    for ((n = 0; ; n++)); do
        [ ! -e "$work/enough-$1" ] || return 0
        if ! echo "$1 $n" >"$work/$1/w/$1-$n" || [ "$(cat "$work/$1/w/$1-$n")" != "$1 $n" ]; then
            echo "$1-$n" >>"$work/refused"
            return 1
        fi
        echo "$n" >>"$work/written-$1"
        sleep 0.03
    done
}
written() { cat "$work/written-$1" 2>/dev/null | wc -l; }
more_written() { [ "$(written "$1")" -gt "$2" ]; }
stop_writing() { # MOUNT PID
    touch "$work/enough-$1"
    wait "$2" || fail "a write was refused: $(cat "$work/refused")"
}
speaks() { [ "$(ts "$1" status --json | json_number protocol)" = "$2" ]; }
speaks_new() { [ "$(ts "$1" status --json | json_number protocol)" -ge 2 ]; }
mount_speaks() { [ "$(json_number protocol <"$work/m/.toystore/status")" = "$1" ]; }
mount_speaks_new() { [ "$(json_number protocol <"$work/m/.toystore/status")" -ge 2 ]; }
format_is() { [ "$(head -n 1 "$work/d$1/CLUSTER")" = "toystore $2" ]; }
waits_for() { ts "$1" status | grep -q "$2.*speaks no newer version than 1"; }

TOYSTORED=$old/toystored_old start_cluster 3
MOUNT_TOYSTORE=$old/mount_old start_mount o --name old-mount --seed "$(host 1)" --seed "$(host 2)"
start_mount m --seed "$(host 1)" --seed "$(host 2)"
"$old/toystore_old" --node "$(host 1):3001" put before/0 "value of before/0" || fail "the old put"
mkdir "$work/o/w" || die "mkdir"
write_on o &
old_writer=$!
write_on m &
writer=$!

for i in 3 2 1; do
    before_o=$(written o) before_m=$(written m)
    stop_node $i || fail "node $i: status $?"
    start_node $i --seed "$(host $((i % 3 + 1)))"
    wait_for 30 settled $i 3 || die "node $i is not back with the new version"
    wait_for 10 more_written o "$before_o" || fail "the old mount writes no more"
    wait_for 10 more_written m "$before_m" || fail "the new mount writes no more"
    put_keys $i "mixed$i" 5
    "$old/toystore_old" --node "$(host $i):3001" get "mixed$i/0" >/dev/null || fail "the old get"
    for at in 1 2 3; do check_keys $at "mixed$i" 5; done
done

# Until then there is a way back.
stop_node 2 || fail "node 2: status $?"
TOYSTORED=$old/toystored_old start_node 2
wait_for 30 settled 2 3 || fail "node 2 does not go back to the old version"
check_keys 2 mixed3 5
stop_node 2 || fail "node 2: status $?"
start_node 2
wait_for 30 settled 2 3 || fail "node 2 is not back with the new version"

# The old mount holds it up, and status says so, in each node and in the mount.
for i in 1 2 3; do wait_for 10 waits_for $i old-mount || fail "node $i does not say who holds it up"; done
grep -q old-mount "$work/m/.toystore/status" || fail "the mount does not say who holds it up"
for i in 1 2 3; do speaks $i 1 || fail "node $i leaves the old mount behind"; done
for i in 1 2 3; do format_is $i 1 || fail "node $i raises its directory's format too early"; done
label_inode=$(stat -c %i "$work/d1/CLUSTER")
mount_speaks 1 || fail "the mount leaves the old one behind"
renames() { python3 -c 'import os, sys; os.rename(*sys.argv[1:])' "$work/m/$1" "$work/m/$2" 2>"$work/rename.err"; }
mkdir "$work/m/album" && echo picture >"$work/m/album/file" || fail "mkdir"
renames album pictures && fail "a directory is renamed, and the old mount would not find it"
grep -q "Invalid cross-device link" "$work/rename.err" || fail "rename: $(cat "$work/rename.err")"
stop_writing o "$old_writer"
umount "$work/o" || fail "umount"
wait "${pid_of[o]}" || fail "the old mount ended with status $?"
unset "pid_of[o]"
for i in 1 2 3; do wait_for 20 speaks_new $i || fail "node $i stays with the old version"; done
wait_for 10 mount_speaks_new || fail "the mount stays with the old version"
ts 1 status --json | grep -q '"protocol_waits_for": *\[\]' || fail "status still names somebody"


# Where all understand it, directories are renamed; a mount that was told no asks again after 30 s.
start_mount second --seed "$(host 2)"
mv -T "$work/second/album" "$work/second/pictures" || fail "a directory is not renamed"
[ "$(cat "$work/m/pictures/file")" = picture ] || fail "what was in it is not there"
for i in 1 2 3; do wait_for 20 speaks $i "$newest" || fail "node $i does not know that directories are renamed"; done
for i in 1 2 3; do wait_for 5 format_is $i 5 || fail "node $i does not raise its directory's format"; done
[ "$(stat -c %i "$work/d1/CLUSTER")" = "$label_inode" ] || fail "the directory would be taken for a copy"

# No way back, and nobody else of the old version.
refusal="this cluster has moved to protocol version $newest, but the connecting toystore supports only"
TOYSTORED=$old/toystored_old start_node 4
wait_for 10 grep -q "$refusal" "$work/n4.log" || fail "an old node is not told why it may not join"
wait_for 10 grep -q "refused a Hello from .*$refusal" "$work/n1.log" || fail "the member does not say it"
ts 1 members --json | grep -q '"n4"' && fail "an old node became a member"
kill_node 4
mkdir "$work/o2"
"$old/mount_old" "$work/o2" -f --seed "$(host 1)" -o timeout=3 >"$work/o2.out" 2>&1 &&
    fail "an old mount came in"
grep -q "$refusal" "$work/o2.out" || fail "an old mount is not told why: $(cat "$work/o2.out")"
for command in "get before/0" "put before/0 new" "status"; do
    # shellcheck disable=SC2086
    "$old/toystore_old" --node "$(host 2):3001" $command >"$work/cli.out" 2>&1 &&
        fail "the old command line may still $command"
    grep -q "$refusal" "$work/cli.out" || fail "$command: not told why: $(cat "$work/cli.out")"
done
stop_node 3 || fail "node 3: status $?"
"$old/toystored_old" --data "$work/d3" --host "$(host 3)" >"$work/back.out" 2>&1 &&
    fail "an old node runs on the data of the new version"
grep -q "of a newer toystore" "$work/back.out" || fail "it does not say why: $(cat "$work/back.out")"
grep -qE "damaged|corrupt" "$work/back.out" && fail "a downgrade is called damage: $(cat "$work/back.out")"
grep -q "install the newer version" "$work/back.out" || fail "no remedy: $(cat "$work/back.out")"
sed -i '1s/5/1/' "$work/d3/CLUSTER" # as after a crash between the activation and the new format
start_node 3
wait_for 30 settled 3 3 || fail "node 3 is not back"
format_is 3 5 || fail "node 3 does not raise its directory's format when it starts"
speaks 3 "$newest" || fail "node 3 went back to the old version"

# [0, 1, "CoordinateGet", ["before/0"]], without a Hello
exec 9<>"/dev/tcp/$(host 2)/3001"
printf '\x94\x00\x01\xadCoordinateGet\x91\xa8before/0' >&9
timeout 10 dd bs=65536 count=1 status=none <&9 | grep -aq "value of before/0" ||
    fail "who says no Hello is refused"
exec 9>&-

stop_writing m "$writer"
for who in o m; do
    last=$(($(written $who) - 1))
    echo "$last files were written by $who"
    for ((n = 0; n <= last; n++)); do
        [ "$(cat "$work/m/w/$who-$n")" = "$who $n" ] || fail "w/$who-$n is not what was written"
    done
done
