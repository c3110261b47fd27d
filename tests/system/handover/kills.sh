#!/usr/bin/env bash
# kills.sh [ROUNDS]: a kill of either process, at any step of a handover, leaves a working mount or a disconnected
# one. No caller hangs, and no file is lost whose close has succeeded.
rounds=${1:-${TOYSTORE_LONG:+200}}
# shellcheck source=tests/system/handover/common.sh
. "$(dirname "$0")/common.sh"

start_cluster 1
start_mount other --seed "$(host 1)"
hold_lock other lock
has_ended() { ! builtin kill -0 "$1" 2>/dev/null; }
# Writes numbered files until a call fails, and lists those that it has closed.
write_files() {
    python3 -c 'import itertools, os, sys, time
os.chdir(sys.argv[1] + "/m")
for n in itertools.count():
    with open(f"{sys.argv[2]}-{n}", "x") as file:
        file.write("data")
    print(f"{sys.argv[2]}-{n}", flush=True)
    time.sleep(0.02)' "$work" "$1" >>"$work/closed" 2>/dev/null
}
pause_script="touch $work/paused; while [ -e $work/paused ]; do sleep 0.01; done; exec \"\$REAL\" \"\$@\""

# round STEP VICTIM EARLIER: kills the supervisor or the worker, after that many earlier handovers.
round() {
    local step=$1 victim=$2 name="$1-$2-$3-$SECONDS$RANDOM" callers=() pid
    install_executable "$REAL"
    start_mount m --seed "$(host 1)"
    [ "$3" = 0 ] || hand_over m || die "$name: no first handover"
    write_files "$name" &
    callers+=($!)
    (cd "$work/m" && exec flock lock true) 2>/dev/null &
    callers+=($!)
    wait_for 30 grep -q "^$name" "$work/closed" || die "$name: nothing is written"
    case $step in
    check) install_script : && printf '#!/bin/bash\n%s\n' "$pause_script" >"$work/bin/script" ;;
    gap) install_script "$pause_script" ;;
    drain) kill -STOP "${pid_of[1]}" ;;
    esac
    hand_over m >>"$work/handovers.log" 2>&1 &
    callers+=($!)
    case $step in
    check | gap) wait_for 30 test -e "$work/paused" || die "$name: no pause" ;;
    drain) sleep 3 ;; # the report of the members has timed out by then
    random) sleep "0.$((RANDOM % 3))$((RANDOM % 10))$((RANDOM % 10))" ;;
    esac
    pid=${pid_of[m]}
    if [ "$victim" = worker ]; then
        pid=$(pgrep --newest --parent "$pid" 'toystore|script') || pid=${pid_of[m]}
    fi
    kill -9 "$pid" 2>/dev/null
    kill -CONT "${pid_of[1]}"
    wait_for 60 has_ended "${callers[2]}" || die "$name: the handover hangs"
    rm -f "$work/paused"
    if timeout 60 touch "$work/m/alive" 2>/dev/null; then
        echo "$name: the mount works"
        [ "$victim" = worker ] || fail "$name: the mount outlives its supervisor"
        kill -TERM "${pid_of[m]}" 2>/dev/null
    else
        echo "$name: the mount is disconnected"
        [ "$step $victim" != "gap worker" ] && [ "$step $victim" != "check worker" ] || fail "$name: no fallback"
    fi
    for pid in "${callers[@]}" "${pid_of[m]}"; do
        wait_for 60 has_ended "$pid" || die "$name: $(tr '\0' ' ' <"/proc/$pid/cmdline") hangs"
    done
    umount -l "$work/m" 2>/dev/null
}

for victim in supervisor worker; do
    round check $victim 0
    round drain $victim 1
    round gap $victim 0
    round gap $victim 1
done
for ((i = 0; i < ${rounds:-8}; i++)); do
    victims=(supervisor worker)
    round random "${victims[i % 2]}" $((i / 2 % 2))
done
while read -r name; do
    [ "$(<"$work/other/$name")" = data ] || fail "$name was closed, and is lost"
done <"$work/closed"
