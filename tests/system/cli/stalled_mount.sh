#!/usr/bin/env bash
# A command that needs a mount to find its cluster gives up if the mount does not answer. It names the mount,
# exits with 3, and does not use another mount instead. It still waits for a mount that waits for its cluster.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/lib/expired_waits.sh
. "$system_tests/lib/expired_waits.sh"
silent_mount=$system_tests/cli/silent_mount.py
cd "$work" || die "no directory"

# This machine gets no node and no secret.
for directory in /var/lib /etc/toystore /etc/systemd/system; do
    [ ! -d $directory ] || mount -t tmpfs none $directory || die "cannot hide $directory"
done
start_cluster 1
start_mount a --seed "$(host 1)" --host "$(host 20)" -o timeout=120
start_mount other --host "$(host 21)" --store memory
mkdir a/directory
ts 1 put unseen/file value || die "put"
ln -s a/directory link
start_mount part --seed "$(host 1)" --host "$(host 22)" -o timeout=120 --root unseen

# Each command runs in the background. Its reader ends only when no process has the pipe open any more.
# In a stalled working directory, the shell itself would block in `cd .` or in a search of PATH.
started=0 toystore=$(command -v toystore) cat=$(command -v cat)
gives_up() { # MOUNT DIRECTORY ARGUMENT...
    local out=$work/out.$((started += 1))
    {
        [ "$2" = . ] || cd "$2" || exit
        "$toystore" "${@:3}" </dev/null 2>&1 3>&1 | "$cat" >"$out"
        local status=${PIPESTATUS[0]}
        cd / || exit
        [ "$status" = 3 ] || fail "${*:3} in $2: status $status: $(cat "$out")"
        grep -qE "$work/$1[: ].*does not answer; .*--(node|secret-file)" "$out" || fail "${*:3} in $2: $(cat "$out")"
        echo "${*:3}" >>"$work/ended"
    } &
}
all_have_ended() { [ "$(wc -l <"$work/ended")" = "$started" ]; }
: >ended

# ---- a mount that answers, while its cluster does not ----

kill -STOP "${pid_of[1]}"
toystore get "$work/a/unseen/file" >got 2>&1 &
reader=$!
# The kernel keeps the attributes of a mount point for a short time. After that, this mount needs its cluster
# even to name it.
sleep 3
toystore get "$work/part/file" >got-part 2>&1 &
part_reader=$!
sleep 7 # longer than a command waits for a mount that does not answer
kill -CONT "${pid_of[1]}"
wait $reader || fail "get during a pause of the cluster: status $?"
[ "$(cat got)" = value ] || fail "get during a pause of the cluster: $(cat got)"
wait $part_reader || fail "get in the mount of a directory: status $?: $(cat got-part)"
umount part || die "umount"

# ---- a stopped process ----

cd a/directory || die "cd"
kill -STOP "${pid_of[a]}"
gives_up a / status
gives_up a / --json status
gives_up a / status --wait 600
gives_up a / put key wrong
gives_up a / secret --http
gives_up a / get "$work/a/file"
gives_up a / --json ls "$work/a/missing/directory"
gives_up a / --node "$(host 1)" get "$work/link/file"
gives_up a . members
gives_up a . get ./file
cd "$work" || die "cd"
wait_for 60 all_have_ended || die "with a stopped mount, only these commands end: $(cat ended)"
(cd other && toystore get key 2>/dev/null)
[ $? = 1 ] || fail "put has used the other cluster, or the stopped mount blocks a working one"
[ "$(ts 1 get unseen/file)" = value ] || fail "a command with --node and a key needs the mount"

# Without its deadline, the command would wait for 5 s.
record_waits toystore status --wait 1 2>said
[ $? = 3 ] || fail "status --wait 1: $(cat said)"
gave_up_within 4000 || fail "status --wait 1 waits for $(waited_ms) ms"
kill -CONT "${pid_of[a]}"
wait_for 30 toystore ls "$work/a/directory" || fail "the resumed mount is not used"
umount a other || die "umount"

# ---- a process that has read the request ----

mkdir silent
python3 "$silent_mount" silent >silent.log 2>&1 &
pid_of[silent]=$!
wait_for 30 grep -qx mounted silent.log || die "the silent file system is not mounted"
gives_up silent / status --wait 3
gives_up silent / get "$work/silent/directory/file"
wait_for 60 all_have_ended || fail "with a silent mount, only these commands end: $(cat ended)"
kill "${pid_of[silent]}"
no_command_is_left() { ! grep -qsx toystore /proc/[0-9]*/comm; }
wait_for 30 no_command_is_left || fail "a process of a command outlives the mount"
