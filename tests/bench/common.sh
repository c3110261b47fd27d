# shellcheck shell=bash disable=SC2034 # the scripts that source this file use its variables
# common.sh: what run, curves and cluster share: medians, loads, and the subjects that are measured.
# Sourced first by each of them; BUILD names the build directory (default: ./build).
#
# A subject is a directory to measure, $work/SUBJECT, and often a place that takes requests:
#
#   plain             a directory of the disk
#   never, default    libfuse's passthrough_ll over one, with -o cache=never and as it comes
#   one               a mount that is a cluster of one node, and has a secret
#   three             a mount that is a client of a cluster of three
#   delegate          the same, with -o delegate
#   secret            the same, of a cluster that has a secret
#   gluster moosefs redis    other stores with three copies: peers.sh
#
# begin_subject, and then as often as wanted mount_again, which empties the memory of what is mounted,
# and end_subject, which leaves nothing. Nodes and mounts run with the options that users have.
: "${BUILD:=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)/build}"
export BUILD
. "$(dirname "${BASH_SOURCE[0]}")/../system/lib.sh"
. "$(dirname "${BASH_SOURCE[0]}")/peers.sh"
# shellcheck source=tests/system/lib/aged_cluster.sh
. "$system_tests/lib/aged_cluster.sh"
skip_final_check "benchmarks discard their clusters"

load=$BUILD/tests/bench/file_load
rpc=$BUILD/tests/bench/rpc_load
usual=(--probe-interval 1000 --handoff-interval 1000)

median() { tr ' ' '\n' <<<"$1" | grep . | sort -n | awk '{v[NR]=$1} END {print v[int((NR+1)/2)]}'; }
ratio() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%.2f", (b > 0 ? a / b : 0) }'; }
machine() {
    echo "$(nproc) cores, $(awk '/^model name/ {sub(/.*: /, ""); print; exit}' /proc/cpuinfo);" \
        "load average before: $(awk '{print $1, $2, $3}' /proc/loadavg)"
}
resident_kb() { awk '/^VmRSS/ {print $2}' "/proc/${pid_of[$1]}/status"; }

# Runs a command, with its output in $work/command.log, and prints its milliseconds and its peak memory in KiB.
time_and_peak() { # COMMAND...
    python3 -c '
import resource, subprocess, sys, time
began = time.monotonic()
subprocess.run(sys.argv[1:], check=True, stdout=sys.stderr)
print(round((time.monotonic() - began) * 1000), resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)' \
        "$@" 2>"$work/command.log"
}

# Ends all nodes and mounts at once, and removes what they stored.
end_cluster() {
    local p
    for p in "${pid_of[@]}"; do kill -9 "$p"; done 2>/dev/null
    for p in "${pid_of[@]}"; do wait "$p"; done 2>/dev/null
    pid_of=()
    rm -rf "$work"/d*
}

# ---- subjects ----

make_passthrough() {
    [ ! -x "$work/passthrough_ll" ] || return 0
    # shellcheck disable=SC2046 # a list of flags
    gcc -O2 -D_FILE_OFFSET_BITS=64 /usr/share/doc/libfuse3-dev/examples/passthrough_ll.c \
        -o "$work/passthrough_ll" $(pkg-config --cflags --libs fuse3) >"$work/gcc.out" 2>&1 ||
        die "passthrough_ll does not compile: $(tail -n 3 "$work/gcc.out")"
}

mount_passthrough() { # SUBJECT [options]
    local subject=$1
    shift
    "$work/passthrough_ll" -f -o source="$work/data" "$@" "$work/$subject" >/dev/null 2>&1 &
    pid_of[$subject]=$!
    wait_for 10 mountpoint -q "$work/$subject" || die "passthrough_ll does not mount"
}

mount_subject() {
    case $1 in
    plain) ;;
    never) mount_passthrough never -o cache=never ;;
    default) mount_passthrough default ;;
    one) start_mount one --data "$work/data" "${usual[@]}" --secret-file "$secret_file" ;;
    three) start_mount three --seed "$(host 1)" "${usual[@]}" ;;
    delegate) start_mount delegate --seed "$(host 1)" "${usual[@]}" -o delegate ;;
    secret) start_mount secret --seed "$(host 1)" "${usual[@]}" --secret-file "$secret_file" ;;
    *) "mount_$1" ;;
    esac
}

# Moves the servers and the client of all subjects that begin later to hosts of their own, behind delayed links.
separate_hosts() { # MS_PER_ROUND_TRIP
    local i name
    # shellcheck source=tests/system/lib/net.sh
    . "$system_tests/lib/net.sh"
    net_begin || die "this kernel has no bridge or no veth"
    for i in 1 2 3 4 101; do
        net_place "h$i" $i
        net_distance "h$i" $(($1 * 250))
        disown "${pid_of[link-h$i]}" && unset "pid_of[link-h$i]" # it outlives the subjects, and ends with the namespace
        within[$i]=${within[h$i]} within[chunks$i]=${within[h$i]}
    done
    within[master]=${within[h1]}
    for name in client three delegate secret moosefs; do within[$name]=${within[h101]}; done
}

make_secret() {
    export TOYSTORE_SECRET_FILE=$work/secret.key secret_file=$work/secret.key
    (umask 077 && toystore secret >"$secret_file")
}

begin_subject() { # sets rpc_host, where it takes requests
    mkdir -p "$work/$1" "$work/data"
    rpc_host=
    case $1 in
    plain) ;;
    never | default) make_passthrough ;;
    one)
        rpc_host=127.0.0.1
        make_secret
        ;;
    three | delegate)
        rpc_host=$(host 1)
        start_cluster 3 "${usual[@]}"
        ;;
    secret)
        rpc_host=$(host 1)
        make_secret
        start_cluster 3 "${usual[@]}" --secret-file "$secret_file"
        ;;
    *) "begin_$1" || return 1 ;;
    esac
    mount_subject "$1"
}

unmount_subject() {
    mountpoint -q "$work/$1" || return 0
    wait_for 60 umount "$work/$1" || die "$1 does not unmount"
    wait "${pid_of[$1]}"
    unset "pid_of[$1]"
}

mount_again() {
    unmount_subject "$1"
    mount_subject "$1"
}

end_subject() {
    unmount_subject "$1"
    case $1 in gluster | moosefs | redis) "end_$1" ;; esac
    end_cluster
    unset TOYSTORE_SECRET_FILE secret_file
    rm -rf "${work:?}/$1"
}
