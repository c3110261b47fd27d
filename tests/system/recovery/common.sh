# shellcheck shell=bash
# Images and crashes of whole nodes, for the tests of recovery (protocol/recovery.md#lost-state).
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
: "${work:?}"

# take_image I: copies the data directory of a running node at one instant.
take_image() {
    kill -STOP "${pid_of[$1]}"
    wait_for 10 all_threads_stopped "${pid_of[$1]}" || die "node $1 does not stop"
    cp -a "$work/d$1" "$work/image$1"
    kill -CONT "${pid_of[$1]}"
}
all_threads_stopped() { ! grep -h '^State:' "/proc/$1"/task/*/status | grep -qv 'T (stopped)'; }

# outrun_image I: writes until the node has announced a counter that no image so far can have.
outrun_image() {
    local beyond=$(($(write_counter "$1") + 2))
    wait_for 30 writes_up_to "$1" "$beyond" || die "the counter of node $1 does not advance"
}
write_counter() { ts "$1" status --json | json_number write_counter; }
writes_up_to() { ts "$1" put "counted$(now_ms)" x && [ "$(write_counter "$1")" -ge "$2" ]; }

# restore_image I: as on another disk, so the files have new inode numbers.
restore_image() {
    cp -a "$work/image$1" "$work/restored" && rm -r "$work/d$1" && mv "$work/restored" "$work/d$1"
}

# roll_back I: as a file system snapshot does, so that nothing in the directory shows the rollback.
roll_back() {
    mv "$work/d$1/CLUSTER" "$work/CLUSTER" && restore_image "$1" && mv "$work/CLUSTER" "$work/d$1/CLUSTER"
}

# crash I: the next start finds an unclean stop in another boot. The inode of CLUSTER is part of the boot id.
crash() {
    kill_node "$1"
    cp -a "$work/d$1/CLUSTER" "$work/CLUSTER" && mv "$work/CLUSTER" "$work/d$1/CLUSTER"
}

has_recovered() { [ "$(ts "$1" status --json | json_number partitions_recovering)" = 0 ]; }
reads() { [ "$(ts "$1" get --strict "$2" 2>/dev/null)" = "$3" ]; } # I KEY TEXT
status_says() { ts "$1" status 2>&1 | grep -qE -- "$2"; }
