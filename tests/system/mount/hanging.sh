#!/usr/bin/env bash
# Runs the commands of "A MOUNT HANGS" in toystore-trouble(7) on a mount that is stopped, waits for a lock, or has no quorum.
. "$(dirname "$0")/../handover/common.sh"
. "$(dirname "$0")/../lib/manual_example.sh"
m=$work/m pid=
client=(--seed "$(host 1)" "${production_probes[@]}" -o timeout=5)

follow() { # TEXT: of the example
    local commands
    commands=$(manual_example toystore-trouble.7 "$1" | tee -a "$work/followed" |
        sed "s|/mnt/toy|$m|; s/10.0.0.1/$(host 1)/; s/PID/$pid/")
    (cd "$work" && timeout -s KILL 70 bash -ec "$commands" 2>&1)
}
find_process() { # STATE
    pid=$(follow "ps -ww" | awk -v point="$m" -v state="^$1" '$2 ~ state && $4 == point { print $1 }')
    [ "$pid" = "$(worker_of m)" ] || die "ps does not show the worker in state $1: $(follow "ps -ww")"
}
is_in_state() { [[ $(ps -o stat= "$1") == $2* ]]; }
has_ended() { [ ! -e "/proc/$1" ] || is_in_state "$1" Z; }
stop_worker() { kill -STOP "$(worker_of m)" && wait_for 10 is_in_state "$(worker_of m)" T && find_process T; }
hang() { # COMMAND...
    "$@" &>/dev/null &
    program=$!
    sleep 1
    ! has_ended $program || die "$* does not hang"
}
ends_with() { # STATUS
    wait_for 20 has_ended $program || die "the program still hangs"
    wait $program
    [ $? = "$1" ] || fail "the program does not end with status $1 (line ${BASH_LINENO[0]})"
}
is_detached() { ! grep -F " $m " /proc/mounts; }

start_cluster 3 "${production_probes[@]}"
start_mount m "${client[@]}"
start_mount other "${client[@]}" --name holding-mount
echo kept >"$m/file"

stop_worker
hang cat "$m/file"
follow "1 status" >"$work/said"
[ $? -le 1 ] || fail "status beside a stopped mount: $(<"$work/said")"
follow "1 report" >"$work/said"
compgen -G "$work/*report*" >/dev/null || fail "no report beside a stopped mount: $(<"$work/said")"
follow "kill -CONT" || fail "cannot resume"
ends_with 0

hold_lock other file
hang flock "$m/file" true
follow "1 locks" | grep -q holding-mount || fail "the holder is not named: $(follow "1 locks")"
kill -TERM $program
ends_with 143
hang flock "$m/file" true
kill -TERM "${pid_of[holder]}"
ends_with 0

# The worker stops after it has read the program's request. A handover has given it a supervisor.
hand_over m || fail "the handover"
hold_lock other file
hang flock "$m/file" true
stop_worker
kill -KILL $program
follow "kill -TERM"
sleep 1
! has_ended $program && ! has_ended "$pid" || fail "the hang has ended by itself"
follow "kill -KILL" && is_detached || fail "cannot end the stopped mount"
ends_with 137
kill -TERM "${pid_of[holder]}"
start_mount m "${client[@]}"

kill -STOP "${pid_of[2]}" "${pid_of[3]}"
hang bash -c "until mkdir -p '$m/directory'; do sleep 0.1; done"
lacks_quorum() { follow "1 status" | grep "reads and writes fail"; }
wait_for 60 lacks_quorum || fail "status does not name the cause"
wait_for 30 grep -E "failed after .*n[23]" "$work/m.log" || fail "the log names no node"
kill -CONT "${pid_of[2]}" "${pid_of[3]}"
ends_with 0

wait_for 60 ts 1 status || die "the nodes do not return"
head -c 100000 /dev/zero >"$m/unpublished"
hang python3 -c 'import sys, time; file = open(sys.argv[1], "r+b", 0); file.write(b"new"); time.sleep(600)' "$m/unpublished"
wait_for 20 grep -q ^new "$m/unpublished" || die "the program does not write"
kill -STOP "${pid_of[2]}" "${pid_of[3]}"
find_process "[RS]"
follow "kill -TERM"
wait_for 45 has_ended "$pid" && is_detached || fail "SIGTERM does not end a mount without a quorum"
kill -TERM $program
kill -CONT "${pid_of[2]}" "${pid_of[3]}"
start_mount m "${client[@]}"
wait_for 30 grep -x kept "$m/file" || fail "the new mount cannot read"
wait_for 30 lists_loss 1 unpublished || fail "the lost write is not listed"

! sed -n '/^\.Sh A MOUNT HANGS/,/^\.Sh/!d; /^\.Bd -literal/,/^\.Ed/{/^\./!p}' "$here/../../../man/toystore-trouble.7" |
    grep -vFxf "$work/followed" || fail "these commands of the page were not run"
