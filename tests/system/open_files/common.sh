# shellcheck shell=bash
# What the tests of open files share. Snapshots are off, so only an open file can keep deleted data.
#
# The tests do not sleep through the grace period. They delete further files that nobody has open, and wait until the
# chunks of those are gone.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"
here=$(realpath "$(dirname "$0")")
# A file from make_files has file_chunks, unless it has extent pages.
# shellcheck disable=SC2034
a=$work/a b=$work/b file_chunks=3

speaks() { [ "$(ts "$1" status --json 2>/dev/null | json_number protocol)" -ge "$2" ]; } # NODE PROTOCOL

# start_store NODES [options]: the nodes, with S3, and the mounts a and b.
start_store() {
    start_s3_cluster "$@" --partitions 16
    keep_no_snapshots "$(host 1)"
    add_mount a "${@:2}"
    add_mount b "${@:2}"
}
add_mount() { start_mount "$1" --name "$1" --seed "$(host 1)" "${@:2}"; } # NAME [options]
unmount() { # NAME
    umount "$work/$1" || die "cannot unmount $1"
    wait "${pid_of[$1]}" || fail "the mount $1 exits with $?"
    unset "pid_of[$1]"
}
kill_mount() { # NAME
    kill_node "$1"
    umount -l "$work/$1"
}

make_files() { python3 "$here/holder.py" make "$@" || die "cannot write $*"; } # PATH...

# hold NAME PATH...: starts a process that has the files open; see holder.py.
hold() {
    mkfifo "$work/holder-$1".{in,out}
    python3 "$here/holder.py" hold "$work/holder-$1" "${@:2}" >>"$work/holders.log" 2>&1 &
    pid_of[holder-$1]=$!
    timeout 120 cat "$work/holder-$1.out" || die "the holder $1 cannot open its files"
}
send() { timeout 120 tee "$work/holder-$1.in" <<<"$2" >/dev/null || die "the holder $1 has ended"; } # NAME COMMAND
# holders COMMAND NAME...: each holder runs verify, changed, unlinked or stale on all its files.
holders() {
    local name said
    for name in "${@:2}"; do
        send "$name" "$1"
        said=$(timeout 120 cat "$work/holder-$name.out") || die "the holder $name does not answer $1"
        [ -z "$said" ] || fail "$1 of the holder $name, line ${BASH_LINENO[0]}: $said"
    done
}
release() { # NAME...
    local name
    for name in "$@"; do
        send "$name" close
        wait "${pid_of[holder-$name]}" || fail "the holder $name cannot close its files"
        unset "pid_of[holder-$name]"
    done
}

# Prints the number of chunks that exist, or fails if the check is incomplete.
stored_chunks() { ts 1 check --json 2>/dev/null | grep '"complete": true' | json_number stored_chunks; }
has_at_most() { # CHUNKS
    local count
    count=$(stored_chunks) && echo "$count chunks are stored" && ((count <= $1))
}
await_chunks() { # CHUNKS [SECONDS]
    local said
    said=$(wait_for "${2:-60}" slowly has_at_most "$1") || die "line ${BASH_LINENO[0]}: $said"
}
slowly() { "$@" || { sleep 0.5 && false; }; }

forge() { python3 "$here/../check/forge.py" "$(host 1)" "$@"; }
# await_reclamation [MOUNT]: returns when the mount (default: a) and the collector have each freed a file that was
# deleted after this call began.
await_reclamation() {
    local mount=$work/${1:-a} keys key
    head -c 100000 /dev/urandom | tee "$mount/unopened.1" >"$mount/unopened.2" &&
        keys=$(forge key unopened.1 && forge key unopened.2) || die "cannot write the unopened files"
    rm "$mount/unopened.1" && ts 1 rm unopened.2 || die "cannot remove the unopened files"
    for key in $keys; do
        wait_for 120 slowly forge gone "$key" || die "line ${BASH_LINENO[0]}: an unopened file keeps its data"
    done
}

# The check finds neither damage nor files without a name.
expect_no_damage() { # WHEN
    local report key
    report=$(ts 1 check --json) || fail "$1: toystore check exits with $?: $report"
    for key in lost unreachable wrong_links; do
        [ "$(json_number $key <<<"$report")" = 0 ] || fail "$1: toystore check reports $key: $report"
    done
}
