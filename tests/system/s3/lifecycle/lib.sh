# shellcheck shell=bash
# One node and a mount whose clocks a Python test moves ahead; see passes.py.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/system/s3/lib.sh
. "$here/../lib.sh"

has_rules() { [ "$(ts 1 status --json | json_number protocol)" -ge 7 ]; }

run_with_passes() { # PROGRAM
    local name
    echo 0 >"$work/clock"
    for name in 1 m; do
        # shellcheck disable=SC2034,SC2004 # an associative array, which start_node reads
        within[$name]="env LD_PRELOAD=$BUILD/tests/system/libfaults.so FAULTS_CLOCK=$work/clock ASAN_OPTIONS=verify_asan_link_order=0"
    done
    start_s3_cluster 1 --partitions 16 --http "$(host 1):8001"
    start_mount m --seed "$(host 1)" -o acl
    wait_for 60 has_rules || die "the node does not speak protocol 7"
    WORK=$work AHEAD=${within[1]} NODE_PID=${pid_of[1]} PYTHONPATH=$PYTHONPATH:$here/../object \
        python3 "$here/$1" || fail "$1"
}
