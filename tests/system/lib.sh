# lib.sh: real nodes and real mounts for the system tests. Sourced first by each of them.
#
# A test runs in network, mount and process namespaces of its own: ports never clash, two runs do
# not see each other, and whatever it leaves behind (mounts, processes) ends with it.
# A test that kills a process ends with toystore check; see check_after_kills.
# Its wall clock starts at a fixed second of a minute; see lib/clock.sh.
# Needs BUILD, the build directory.

set -u
: "${BUILD:?BUILD must name the build directory}"
system_tests=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
if [ -z "${TOYSTORE_IN_NAMESPACE:-}" ]; then
    # The nodes keep their data there, and toystore status reports a disk that is this full.
    full_percent=$(df --output=pcent "${TMPDIR:-/tmp}" | tr -cd 0-9)
    if [ "${full_percent:-0}" -ge 85 ]; then
        echo "FAIL: ${TMPDIR:-/tmp} is $full_percent % full, and the tests need it below 85 %;" \
            "free some space, or set TMPDIR to another directory" >&2
        exit 1
    fi
    . "$system_tests/lib/clock.sh"
    map=()
    [ "$(id -u)" = 0 ] || map=(--map-root-user)
    TOYSTORE_IN_NAMESPACE=1 exec unshare "${map[@]}" --net --mount --propagation slave --pid \
        --fork --kill-child --mount-proc -- bash "$0" "$@"
fi
ip link set lo up

# The host's toystore mounts would be candidates for a command without --node, and a stalled one would
# block it. Detaches them in this namespace only: an unmount does not propagate from a slave mount.
# In a user namespace, the kernel refuses to unmount inherited mounts, so they are covered instead.
detach_inherited_mounts() {
    local point
    findmnt --raw --noheadings --types fuse.toystore --output TARGET | tac | while read -r point; do
        printf -v point %b "$point"
        umount --lazy --no-canonicalize --internal-only "$point" 2>/dev/null ||
            mount --no-canonicalize -t tmpfs -o ro none "$point"
    done
    # Keeps later mounts out. Covered mounts must still follow the host, which may unmount them.
    grep -q ' fuse.toystore ' /proc/mounts || mount --make-rprivate /
}
[ $$ != 1 ] || detach_inherited_mounts

PATH=$BUILD/node:$BUILD/fs:$BUILD/fs/cli:$PATH
work=$(mktemp -d "${TMPDIR:-/tmp}/toystore-test.XXXXXX")
export XDG_STATE_HOME=$work/state-home # the programs' notes of data directories and ports
declare -A pid_of=() within=() # within[NODE or mount]: what runs its process somewhere else
repeat= # the command that repeats this run, set by tests that draw a random seed

# kill [-SIGNAL] PID...: the builtin, but it notes a SIGKILL, and how to start an ended node again.
kill() {
    local pid name command_line prefix
    case $1 in
    -9 | -KILL | -SEGV | -ABRT) note_kill ;;
    -0 | -STOP | -CONT | -HUP) builtin kill "$@"; return ;;
    esac
    for pid in "$@"; do
        mapfile -d '' command_line 2>/dev/null <"/proc/$pid/cmdline" || continue
        prefix=
        for name in "${!pid_of[@]}"; do
            [[ ${pid_of[$name]} == "$pid" && ${within[$name]:-} == nsenter* ]] && prefix=${within[$name]}
        done
        printf '%s\0' "$prefix" "${command_line[@]}" >"$work/ended-process.$EPOCHREALTIME"
    done
    builtin kill "$@"
}
# For a test whose Python program or other helper does the killing.
note_kill() { : >"$work/has-killed"; }

# skip_final_check REASON: for a test that destroys data, or a cluster, on purpose.
skip_final_check() { echo "${1:?a reason is required}" >"$work/no-final-check"; }

# Runs when a test has passed. After a SIGKILL, it brings back the nodes that are paused, cut off or
# ended, and fails unless toystore check finds nothing lost in any cluster (lib/check_stores.py).
check_after_kills() {
    [ -e "$work/has-killed" ] && [ ! -e "$work/no-final-check" ] || return 0
    rm "$work/has-killed"
    builtin kill -CONT "${pid_of[@]}" 2>/dev/null
    ip route flush table local type blackhole
    local said
    said=$(python3 -B "$system_tests/lib/check_stores.py" "$work" ${secret_file:+"$secret_file"} 2>&1) ||
        fail "the check after the kills: $(tail -n 3 <<<"$said" | tr '\n' ' ')"
}

finish() {
    local status=$?
    trap - EXIT
    [ "$status" != 0 ] || has_failed || check_after_kills
    ! has_failed || status=1
    if [ "$status" != 0 ]; then
        for log in "$work"/*.log; do
            [ -f "$log" ] && { echo "--- $(basename "$log") (end)"; tail -n 25 "$log"; }
        done
        echo "--- failures" # once more: a CI log often shows only the end of the output
        cat "$work/failures" 2>/dev/null
        [ -z "${TOYSTORE_CLOCK_NOTE:-}" ] || echo "$TOYSTORE_CLOCK_NOTE"
        [ -z "$repeat" ] || echo "to repeat this run: $repeat"
    fi
    local m
    for m in $(awk '{print $2}' /proc/mounts | grep -F "$work/" | sort -r); do
        umount -l "$m" 2>/dev/null
    done
    for p in "${pid_of[@]}"; do
        builtin kill -CONT "$p" 2>/dev/null
        builtin kill -9 "$p" 2>/dev/null
    done
    wait 2>/dev/null
    umount -l "$work"/d* 2>/dev/null # a test's small disk
    rm -rf "$work"
    [ $$ != 1 ] || rm -f "${TOYSTORE_CLOCK_LIBRARY:-}"
    exit "$status"
}
trap finish EXIT

# say_failure WORDS...: prints them with the line that called fail or die, and keeps them for finish.
say_failure() { echo "FAIL: $* (${BASH_SOURCE[2]##*/}:${BASH_LINENO[1]})" | tee -a "$work/failures"; }

# Failures are kept in a file, so that those in subshells and pipelines count too.
fail() { say_failure "$@"; }
has_failed() { [ -s "$work/failures" ]; }

# A failure that makes going on pointless.
die() {
    say_failure "$@"
    exit 1
}

# skip REASON ends the test. skip_part REASON reports checks that are left out. Both fail CI, unless
# tests/skips.txt allows them.
skip_part() { echo "SKIP: $*" >&2; }
skip() {
    skip_part "$@"
    exit 77
}

now_ms() {
    local t=$EPOCHREALTIME
    echo $((${t%.*} * 1000 + 10#${t#*.} / 1000))
}

# wait_for SECONDS COMMAND...: until it succeeds; the last output is shown when it never does.
wait_for() {
    local end=$(($(now_ms) + $1 * 1000)) out
    shift
    while ! out=$("$@" 2>&1); do
        if [ "$(now_ms)" -ge "$end" ]; then
            echo "never came true: $*"
            echo "$out" | tail -n 5
            return 1
        fi
        sleep 0.05
    done
}

host() { echo "127.0.0.$(($1 + 1))"; } # node 1 is 127.0.0.2

# Options for a test that needs no quick failure detection. With the probe interval of start_node
# and start_mount, members on a busy machine suspect each other.
# shellcheck disable=SC2034
production_probes=(--probe-interval 1000)

# start_node I [options]: a storing node in $work/dI; node 1 founds, the others are seeded by it
# unless a --seed is given. TOYSTORED may name another build. Fast gossip, as fits the loopback.
start_node() {
    local i=$1 seed_option=()
    shift
    [ "$i" = 1 ] || [[ " $* " == *" --seed "* ]] || seed_option=(--seed "$(host 1)")
    ${within[$i]:-} "${TOYSTORED:-toystored}" --data "$work/d$i" --host "$(host "$i")" --name "n$i" --probe-interval 200 \
        --handoff-interval 200 "${seed_option[@]}" "$@" >>"$work/n$i.log" 2>&1 &
    pid_of[$i]=$!
}

kill_node() {
    kill -9 "${pid_of[$1]}"
    wait "${pid_of[$1]}" 2>/dev/null
    unset "pid_of[$1]"
}

stop_node() {
    kill -TERM "${pid_of[$1]}"
    wait "${pid_of[$1]}"
    local status=$?
    unset "pid_of[$1]"
    return $status
}

# Cuts a node off at the network: nothing can be sent to its address any more.
cut() { ip route add blackhole "$(host "$1")/32" table local; }
uncut() { ip route del blackhole "$(host "$1")/32" table local; }

# ts I COMMAND...: the command line, asking node I; with $secret_file, if there is one.
ts() {
    local i=$1
    shift
    toystore ${secret_file:+--secret-file "$secret_file"} --node "$(host "$i"):3001" "$@"
}

# All of node I's partitions have their owners in one layout with that many members, held.
settled() { # I MEMBERS
    local status
    status=$(ts "$1" status --json)
    [ -n "$status" ] || return 1 # 1 is an answer, too: a member is missing
    [ "$(json_number layout_members <<<"$status")" = "$2" ] &&
        [ "$(json_number live_layouts <<<"$status")" = 1 ] &&
        [ "$(json_number partitions_unheld <<<"$status")" = 0 ]
}

json_number() { grep -o "\"$1\": *[0-9]*" | head -n 1 | grep -o '[0-9]*$'; }

# start_cluster COUNT [options]: nodes 1..COUNT, all of them in the layout.
start_cluster() {
    local count=$1 i
    shift
    start_node 1 "$@"
    wait_for 20 settled 1 1 || die "node 1 does not come up"
    for ((i = 2; i <= count; i++)); do
        start_node "$i" "$@"
    done
    for ((i = 1; i <= count; i++)); do
        wait_for 30 settled "$i" "$count" || die "node $i is not in the layout of $count"
    done
}

# lists_loss I PATTERN: `toystore losses` at node I exits with 1, and has a line that matches.
lists_loss() {
    local list
    list=$(ts "$1" losses)
    [ $? = 1 ] && grep -qE -- "$2" <<<"$list"
}
acknowledge_losses() { ts "$1" losses --acknowledge "$(ts "$1" losses --json | json_number last)"; }
# For wait_for: other replicas may report the same loss a little later.
# A snapshot that was taken while data was corrupt has lost it too.
is_well_once_acknowledged() { acknowledge_losses "$1"; ts "$1" history --acknowledge; ts "$1" status; }

# warning_field I KIND FIELD: prints that field of the first such warning of `status` at node I. Exits
# with 1 if there is no such warning, and with 2 if there is no verdict.
warning_field() {
    ts "$1" status --json 2>/dev/null | python3 -c '
import json, sys
text = sys.stdin.read()
if not text:
    sys.exit(2)
for warning in json.loads(text)["health"]["warnings"]:
    if warning["id"] == sys.argv[1]:
        sys.exit(print(warning[sys.argv[2]]))
sys.exit(1)' "$2" "$3"
}
has_remedy() { warning_field "$1" "$2" remedy | grep .; }
lacks_warning() {
    warning_field "$1" "$2" line
    [ $? = 1 ]
}
# warning_raised I KIND, warning_ended I KIND: wait for that; see tests/docs/warnings.txt.
warning_raised() { wait_for 90 has_remedy "$@" || fail "no warning $2 with a remedy"; }
warning_ended() { wait_for 90 lacks_warning "$@" || fail "the warning $2 stays"; }
# apply_remedy I KIND WORD: runs the "(toystore WORD ...)" that ends the remedy, as a shell would.
apply_remedy() {
    local remedy
    remedy=$(warning_field "$1" "$2" remedy)
    [[ $remedy == *"(toystore $3 "*")" ]] || die "$2 suggests no toystore $3: $remedy"
    remedy=${remedy#*"(toystore $3 "}
    eval "ts $1 $3 ${remedy%)}" || fail "the remedy of $2 fails: toystore $3 ${remedy%)}"
}

# keep_no_snapshots ADDRESS: for a test that waits for deleted data to go. A new cluster takes a
# snapshot at its first full minute, which would keep that data.
keep_no_snapshots() { toystore --node "$1" config history off >/dev/null || die "history stays on"; }
# The address of the node in a mount that has a store of its own.
mount_address() { # NAME HOST
    echo "$2:$(sed -n 's/.*"rpc_port": *\([0-9]*\).*/\1/p' "$work/$1/.toystore/members" | head -n 1)"
}

# put_keys I PREFIX COUNT, check_keys I PREFIX COUNT: values tell their keys.
put_keys() {
    local n
    for ((n = 0; n < $3; n++)); do
        ts "$1" put "$2/$n" "value of $2/$n" || fail "put $2/$n at node $1: status $?"
    done
}

check_keys() {
    local n got
    for ((n = 0; n < $3; n++)); do
        got=$(ts "$1" get "$2/$n") || fail "get $2/$n at node $1: status $?"
        [ "$got" = "value of $2/$n" ] || fail "get $2/$n at node $1: '$got'"
    done
}

# start_mount NAME [options]: $work/NAME, in the foreground of its own background process.
# MOUNT_TOYSTORE may name another build.
start_mount() {
    local name=$1
    shift
    mkdir -p "$work/$name" 2>/dev/null # a dead mount is there, and in the way of mkdir
    ${within[$name]:-} "${MOUNT_TOYSTORE:-mount.toystore}" "$work/$name" -f --probe-interval 200 "$@" >>"$work/$name.log" 2>&1 &
    pid_of[$name]=$!
    wait_for 30 answers "$work/$name" || die "mount $name does not come up"
}
# A dead mount does not, and what is below it is no FUSE.
answers() { [ "$(stat -f -c %t "$1")" = 65735546 ]; }

# acknowledged_bytes NAME: prints the bytes that a node or mount has sent on its open connections.
acknowledged_bytes() {
    ${within[$1]:-} ss -tinpHO | grep -F "pid=${pid_of[$1]}," | grep -o 'bytes_acked:[0-9]*' |
        awk -F: '{ sum += $2 } END { printf "%.0f\n", sum }'
}

# check_emptied_store: for the end of a test. Deletes all files and snapshots, and fails if
# toystore check finds damage before that, or if any chunk stays.
check_emptied_store() {
    note_kill
    TOYSTORE_LONG=1 check_after_kills
}
