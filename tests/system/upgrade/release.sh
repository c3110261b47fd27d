#!/usr/bin/env bash
# release.sh PROTOCOL: upgrades a cluster of the release with that protocol version (build_release.sh) by the
# upgrade guide, while mounts, S3 and the command line of both releases write (load.py). No request may fail.
#
# Machines 1 to 4 have a node, and machines 1 and 3 a mount. Another mount, "last", stays old to the end.
# From protocol version 7 on, a mount is upgraded by a handover, while its writer goes on.
# Node 9 is a second cluster, which receives a mirror. At each stage, a snapshot, an incremental backup and a
# run of the mirror must contain every file that was acknowledged before they began.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"
here=$(realpath "$(dirname "$0")")
old_protocol=${1:?usage: release.sh PROTOCOL}
old=$("$here/build_release.sh" "$BUILD" "$old_protocol") || exit
new=$work/new secret_file=$work/secret
mkdir "$new" "$work/backups"
ln -s "$BUILD"/fs/{toystored,mount.toystore,cli/toystore} "$new"
(umask 077 && "$old/toystore" secret >"$secret_file")
options=(--secret-file "$secret_file" --probe-interval 1000)
new_protocol=$(sed -n 's/^#define PROTOCOL_HIGH //p' "$here/../../../node/wire/messages.h")
is_older() { ((old_protocol < new_protocol)); } # not for the last release, until a new feature raises the version

# installed[MACHINE]: the directory of its programs. ts runs the command line of the node's machine.
installed=([1]=$old [2]=$old [3]=$old [4]=$old [9]=$old)
ts() { "${installed[$1]}/toystore" --secret-file "$secret_file" --node "$(host "$1")" "${@:2}"; }
is_well() { wait_for 120 ts "$1" status --wait 10 || die "status at node $1 does not exit with 0"; }
speaks() { [ "$(ts "$1" status --json 2>/dev/null | json_number protocol)" = "$2" ]; }

run_node() { # MACHINE
    local seed=$(($1 == 9 ? 9 : 1))
    TOYSTORED=${installed[$1]}/toystored start_s3_node "$1" --seed "$(host $seed)" --partitions 32 "${options[@]}"
}
# A handover starts the executable that is then at the path of the first one.
install_mount() { mkdir -p "$work/bin-$1" && ln -sf "$2/mount.toystore" "$work/bin-$1"; } # NAME PROGRAMS
run_mount() { # NAME PROGRAMS NODE [OPTION...]
    install_mount "$1" "$2"
    MOUNT_TOYSTORE=$work/bin-$1/mount.toystore start_mount "$1" --name "$1" --seed "$(host "$3")" "${options[@]}" "${@:4}"
}
hand_over() { # NAME PROGRAMS
    local worker
    install_mount "$1" "$2"
    "$2/mount.toystore" none "$work/$1" -o remount,restart || die "$1 does not hand over"
    worker=$(pgrep --parent "${pid_of[$1]}" --exact mount.toystore)
    [ "/proc/$worker/exe" -ef "$2/mount.toystore" ] || fail "$1 still runs the old program"
}
unmount() {
    umount "$work/$1" || die "$1 cannot be unmounted"
    wait "${pid_of[$1]}" || fail "mount $1 exits with $?"
    unset "pid_of[$1]"
}

# ---- the load ----

declare -A writer_name=()
writer_count=0
start_writer() { # ID KIND TARGET...
    writer_name[$1]=$1.$((++writer_count))
    python3 "$here/load.py" write "$work" "${writer_name[$1]}" "${@:2}" >>"$work/writers.log" 2>&1 &
    pid_of[writer-$1]=$!
}
stop_writer() {
    touch "$work/${writer_name[$1]}.stop"
    wait "${pid_of[writer-$1]}" || die "the writer ${writer_name[$1]} has failed"
    unset "pid_of[writer-$1]" "writer_name[$1]"
}
# Clients of S3 and of the command line use one node, so they move before that node stops.
start_clients() { # NODE PROGRAMS
    start_writer s3 s3 "$(s3_address "$1")"
    start_writer command command "$2/toystore" --secret-file "$secret_file" --node "$(host "$1")"
}
stop_clients() { stop_writer s3 && stop_writer command; }

has_written() { [ "$(tail -n +"$2" "$work/journal" | grep -cF " $1.")" -ge 4 ]; } # NAME FIRST_LINE
all_write() {
    local name first=$(($(wc -l <"$work/journal") + 1))
    for name in "${writer_name[@]}"; do
        wait_for 120 has_written "$name" "$first" || die "the writer $name makes no progress"
    done
}
verify() { python3 "$here/load.py" verify "$work/$1" "$work/$2" "${@:3}" || die "$2 differs from $1"; }

# ---- the stages ----

# A copy can succeed during a restarted node's first count, and could then be overwritten for ever.
is_over_quota() {
    rm -f "$work/$1/full/more"
    ! cp "$work/random" "$work/$1/full/more" 2>"$work/refusal" && grep -i quota "$work/refusal"
}

stages=()
# run_jobs STAGE MACHINE [RECEIVER'S PROGRAMS]: the machine takes a snapshot, and continues the backup and the mirror.
run_jobs() {
    local stage=$1 machine=$2 programs=${3:-${installed[9]}}
    echo "$SECONDS s: $stage"
    stages+=("$stage")
    cp "$work/journal" "$work/journal.$stage"
    ts "$machine" snapshot "$stage" >/dev/null || die "$stage: snapshot exits with $?"
    ts "$machine" backup "$work/backups/${#stages[@]}.tar" data --index "$work/index" ||
        die "$stage: backup exits with $?"
    ts "$machine" mirror data --state "$work/mirror.state" -- \
        "$programs/toystore" --secret-file "$secret_file" --node "$(host 9)" receive copy ||
        die "$stage: mirror exits with $?"
    verify "journal.$stage" far/copy
    for name in m1 m3; do wait_for 60 is_over_quota $name || fail "$stage: $name does not enforce the quota"; done
    # A job that began again would copy this file of the first stage once more.
    [ "$stage" = old ] || ! tar -tf "$work/backups/${#stages[@]}.tar" | grep -q first ||
        fail "$stage: the backup is not incremental"
    [ "$(stat -c %i "$work/far/copy/first")" = "${first_inode:=$(stat -c %i "$work/far/copy/first")}" ] ||
        fail "$stage: the mirror has sent everything again"
}

# install MACHINE PROGRAMS [kill]: the procedure of the manual, which is also that of a rollback.
install() {
    local machine=$1 mount=m$1
    echo "$SECONDS s: machine $machine gets $2"
    is_well "$machine"
    if [ "${3:-}" = kill ]; then kill_node "$machine"; else stop_node "$machine" || fail "the node exits with $?"; fi
    all_write
    installed[machine]=$2
    run_node "$machine"
    if [[ ${pid_of[$mount]:-} && $2 == "$new" ]] && ((old_protocol >= 7)); then
        hand_over "$mount" "$2"
    elif [ -n "${pid_of[$mount]:-}" ]; then
        stop_writer "$mount"
        unmount "$mount"
        run_mount "$mount" "$2" "$machine"
        start_writer "$mount" mount "$work/$mount"
    fi
    is_well "$machine"
    all_write
}

is_coded() { # FILE: it takes twice its size with a stripe of 2+2, and three times with copies
    local report
    report=$(ts 1 du --physical --json "$1") && echo "$report" &&
        ((10 * $(json_number physical_bytes <<<"$report") < 25 * $(json_number logical_bytes <<<"$report")))
}
write_coded() { # MOUNT DIRECTORY: a writer uses copies while a busy machine makes a node seem down
    mkdir -p "$work/$1/$2" && cp "$work/random" "$work/$1/$2/file" && is_coded "$2"
}

waits_only_for_last() {
    ts "$1" status --json | python3 -c '
import json, sys
names = [member["name"] for member in json.load(sys.stdin)["protocol_waits_for"]]
sys.exit(None if names == ["last"] else f"the protocol version waits for {names}")'
}

run_node 1
run_node 9
wait_for 60 settled 1 1 || die "node 1 does not come up"
for i in 2 3 4; do run_node $i; done
for i in 1 2 3 4; do wait_for 120 settled $i 4 || die "node $i does not join"; done
for i in 1 9; do wait_for 60 speaks $i "$old_protocol" || die "node $i does not reach protocol version $old_protocol"; done
ts 1 config stripe 2 >/dev/null || die "config stripe exits with $?"
run_mount m1 "$old" 1
run_mount m3 "$old" 3
run_mount last "$old" 2
run_mount far "$old" 9
use_new_key admin
mkdir -p "$work"/m1/{data/{plain,coded,limited},archive,full}
head -c 2M /dev/urandom >"$work/random"
for name in data/first full/file; do cp "$work/random" "$work/m1/$name" || die "cannot write $name"; done
for words in "class data/coded coded" "class archive coded" "quota data/limited 1G" "quota full 1M"; do
    # shellcheck disable=SC2086
    ts 1 $words >/dev/null || die "$words exits with $?"
done
is_well 1
wait_for 120 write_coded m1 archive/old || die "the old release does not code"
: >"$work/journal"
for name in m1 m3 last; do start_writer $name mount "$work/$name"; done
start_clients 4 "$old"
all_write
run_jobs old 4

install 1 "$new"
install 2 "$new" kill
run_jobs half 4 "$new" # an old sender and a new receiver
stop_clients
start_clients 2 "$old"
install 1 "$old" # the old release reads what this one has stored
install 3 "$new"
install 4 "$new"
install 1 "$new"

stop_clients
start_clients 3 "$new"
if is_older; then
    for i in 1 2 3 4; do wait_for 120 waits_only_for_last $i || die "node $i does not wait for the old mount"; done
fi
run_jobs waiting 1 # a new sender and an old receiver
all_write
cp "$work/journal" "$work/journal.now"
verify journal.now last/data
verify journal.waiting last/.toystore/at/waiting/data
! is_older || ts 1 status 2>&1 | grep -q 'last runs an older release' || fail "status does not name the old mount"
for i in 1 2 3 4; do speaks $i "$old_protocol" || fail "node $i has not waited for the old mount"; done

echo "$SECONDS s: the last old mount ends"
stop_writer last
unmount last
unmount far
stop_node 9 || fail "node 9 exits with $?"
installed[9]=$new
run_node 9
run_mount far "$new" 9
for i in 1 2 3 4 9; do wait_for 120 speaks $i "$new_protocol" || die "node $i keeps the old protocol version"; done
echo "$SECONDS s: protocol version $new_protocol is active"
all_write
if is_older; then
    "$old/toystore" --secret-file "$secret_file" --node "$(host 1)" ls >"$work/refusal" 2>&1 &&
        fail "the old command line is still served"
    grep -q "protocol version $new_protocol" "$work/refusal" || fail "its refusal gives no reason: $(cat "$work/refusal")"
fi
wait_for 120 write_coded m3 archive/new || fail "new files are not coded"

# ---- everything is there ----

for id in "${!writer_name[@]}"; do stop_writer "$id"; done
run_jobs new 2
ts 9 restore "$work/backups" restored || fail "restore exits with $?"
for directory in m1/data far/copy far/restored; do verify journal "$directory" --final; done
for stage in "${stages[@]}"; do verify "journal.$stage" "m3/.toystore/at/$stage/data"; done
for name in m3/archive/{old,new}/file far/{copy,restored}/first; do
    cmp "$work/random" "$work/$name" || fail "$name has changed"
done
is_coded archive/old >/dev/null || fail "the old release's file is no longer coded"
echo "$SECONDS s: $(wc -l <"$work/journal") changes were acknowledged"
for i in 1 9; do
    is_well $i
    wait_for 120 ts $i check || fail "toystore check at node $i does not exit with 0"
    ts $i losses >/dev/null || fail "node $i records a loss: $(ts $i losses)"
done
stop_node 9 || fail "node 9 exits with $?"
if is_older; then
    timeout 60 "$old/toystored" --data "$work/d9" --host "$(host 9)" 2>"$work/refusal" && fail "the release opens the new format"
    grep -q 'made by a newer toystore' "$work/refusal" || fail "its refusal of the new format: $(cat "$work/refusal")"
fi
