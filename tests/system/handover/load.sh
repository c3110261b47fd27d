#!/usr/bin/env bash
# load.sh KIND HANDOVERS: no call fails while two mounts are handed over in turn under random calls that are compared
# with a local file system, fio, and SQLite on both. The first is a `client`, `delegating`, `rooted`, `confined` or
# `storing` mount. TOYSTORE_LONG makes 100 handovers of each kind.
kind=$1 count=${TOYSTORE_LONG:+100}
count=${count:-$2}
# shellcheck source=tests/system/handover/common.sh
. "$(dirname "$0")/common.sh"
mkdir "$work/plain"
# Without a loop device, tmpfs will do: it lacks only a mode of fallocate, and times are not compared across two mounts.
truncate -s 2G "$work/disk" && mkfs.ext4 -q "$work/disk" && mount -o loop,noatime "$work/disk" "$work/plain" ||
    mount -t tmpfs -o noatime,mode=755 tmpfs "$work/plain" || die "there is no plain directory to compare with"
chmod 755 "$work"
command -v fio >/dev/null || skip_part "fio is not installed"

repeat() { # COMMAND...
    for ((turn = 1; ; turn++)); do
        "$@" || return
        [ ! -e "$work/enough" ] || return 0
    done
}
repeat_until_enough() { # NAME COMMAND...
    repeat "${@:2}" >>"$work/$1.log" 2>&1 &
    pid_of[$1]=$!
    jobs+=("$1")
}
compare() { "$BUILD/tests/system/files/compare" --seed $((turn * 1000)) --seconds 2 --steps 90 "$1" "$work/plain" "$2"; }
verify_writes() {
    fio --name verify --directory "$1" --size 4m --bs 16k --rw randwrite --rate 4m --fsync 32 --verify crc32c \
        --verify_state_save 0 --randseed "$turn" --output /dev/null
}

under_load() { # FIRST SECOND DIRECTORY_OF_FIRST_IN_SECOND HANDOVERS
    local first=$work/$1 second=$work/$2/$3 mounts=("$1" "$2") jobs=() job i
    sqlite3 "$first/$1.db" 'create table t(writer, n)' || die "no database"
    for job in "$first" "$second"; do
        python3 -B "$here/inserts.py" "$job/$1.db" "$work/enough" >"$work/count.${#jobs[@]}" 2>>"$work/sqlite.log" &
        pid_of["sqlite${#jobs[@]}"]=$!
        jobs+=("sqlite${#jobs[@]}")
    done
    repeat_until_enough compare compare "$first" "$second"
    ! command -v fio >/dev/null || repeat_until_enough fio verify_writes "$first"
    for ((i = 0; i < $4; i++)); do
        hand_over "${mounts[i % 2]}" || die "$1: handover $i: status $?"
    done
    touch "$work/enough"
    for job in "${jobs[@]}"; do
        wait "${pid_of[$job]}" || fail "$1: $job: status $?"
        unset "pid_of[$job]"
    done
    local rows=$(($(<"$work/count.0") + $(<"$work/count.1")))
    echo "$1 and $2: $4 handovers, $rows transactions, $SECONDS s"
    [ "$(sqlite3 "$second/$1.db" 'pragma integrity_check; select count(*), max(n) from t' | xargs)" = "ok $rows|$rows" ] ||
        fail "$1: the database does not have its $rows rows"
}

if [ "$kind" = storing ]; then
    start_mount storing --data "$work/data" --host "$(host 1)"
else
    start_cluster 1
fi
start_mount other --seed "$(host 1)"
part=
case $kind in
client) start_mount client --seed "$(host 1)" ;;
delegating) start_mount delegating --seed "$(host 1)" -o delegate ;;
rooted) part=part && mkdir "$work/other/part" && start_mount rooted --seed "$(host 1)" --root part ;;
confined) part=part && mkdir "$work/other/part" && start_mount confined --seed "$(host 1)" --root part -o export ;;
esac
under_load "$kind" other "$part" "$count"
ts 1 check >"$work/check.log" || fail "toystore check: status $?"
ts 1 losses >"$work/losses.log" || fail "data was lost"
unmount other
unmount "$kind"
