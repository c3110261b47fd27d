# shellcheck shell=bash
# Shared by the tests of witnesses. Nodes 1 and 2 store data, and node 3 is the witness.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"

options=(--partitions 16)
m=$work/m
mkdir "$work/expected"

# start_member I [options]: like start_node, with the role that its number implies.
declare -A role_of=([3]=--witness)
start_member() {
    local seeds=(--seed "$(host 1)" --seed "$(host 2)" --seed "$(host 3)")
    start_node "$@" "${options[@]}" "${seeds[@]}" ${role_of[$1]:+"${role_of[$1]}"}
}

# status_says I PATTERN: the summary or a warning of node I's status matches.
status_says() {
    local said
    said=$(ts "$1" status 2>&1 >/dev/null)
    echo "$said"
    grep -qE -- "$2" <<<"$said"
}
await_status() { wait_for 90 status_says "$@" || die "status never says: $2"; }
await_well() { await_status "${1:-1}" "^toystore: ${2:-2 of 2 data nodes and a witness, 2 copies}, ([0-9]+ % full, )?all is well$"; }

start_two_and_a_witness() { # [MOUNT OPTION...]
    for i in 1 2 3; do start_member "$i" --expect 3; done
    await_well
    start_mount m --seed "$(host 1)" --seed "$(host 2)" --seed "$(host 3)" "$@"
}

# write_file NAME KIB: writes random bytes through the mount with an fsync, and keeps a copy.
write_file() {
    head -c "$(($2 << 10))" /dev/urandom >"$work/expected/$1"
    dd if="$work/expected/$1" of="$m/$1" bs=1M conv=fsync status=none
}
write_or_fail() { write_file "$@" || fail "cannot write $1"; }

# verify I NAME...: reads through node I, and so past the caches of the mount.
verify() {
    local name
    for name in "${@:2}"; do
        ts "$1" get "$name" | cmp -s - "$work/expected/$name" || fail "$name differs at node $1"
    done
}
verify_all() {
    local path
    for path in "$work"/expected/*; do verify "$1" "${path##*/}"; done
}

# The disk space of node I's pack files, in KiB.
packs_kib() { find "$work/d$1" -type f -path '*/packs/*' -printf '%k\n' | awk '{ sum += $1 } END { print sum + 0 }'; }

# is_refused STATUS PATTERN I COMMAND...
is_refused() {
    local said status=0
    said=$(ts "${@:3}" 2>&1 </dev/null) || status=$?
    [[ $status =~ ^($1)$ ]] && grep -qE -- "$2" <<<"$said" && return
    fail "toystore ${*:4}: status $status: $said"
}

# Between begin_load and end_load, a writer adds small and large files, none of which may fail.
begin_load() {
    rm -f "$work/stop"
    (
        while [ ! -e "$work/stop" ]; do
            name=load$EPOCHREALTIME
            write_or_fail "$name.large" 200
            write_or_fail "$name.small" 2
            ls "$m" >/dev/null || fail "cannot list the root"
            sleep 0.3
        done
    ) &
    pid_of[load]=$!
}
end_load() {
    touch "$work/stop"
    wait "${pid_of[load]}"
    unset "pid_of[load]"
}
