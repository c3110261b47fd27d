#!/usr/bin/env bash
# A snapshot that is in use in a mount does not expire, and expires soon after its last use. A mount
# can read more snapshots in its lifetime than it can have in use at once.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount m --seed "$(host 1)"
at=$work/m/.toystore/at
mkdir "$work/m/d" "$work/part" "$work/bound"
echo text >"$work/m/d/f"
"$SHORT_MINUTES" "$(host 1)" 1 || die "history does not start" # with minutes of one second
ts 1 config retention 1m:9m >/dev/null || die "config retention"

automatic() { ts 1 history | awk '/^20/ && NF == 1 { print $1 }'; }
is_listed() { automatic | grep -qxF "$1"; }
has_expired() { ! is_listed "$1"; }
has_newer() { [[ $(automatic | tail -n 1) > $time ]]; }
next_snapshot() { # sets $time
    wait_for 30 has_newer || die "no new snapshot"
    time=$(automatic | tail -n 1)
}
time=$(date -u +%Y-%m-%dT%H.%M.%S)
declare -A held

next_snapshot
held[file]=$time
exec 3<"$at/$time/d/f"
next_snapshot
held[directory]=$time
exec 4<"$at/$time/d"
next_snapshot
held[cwd]=$time
(cd "$at/$time/d" && exec sleep 600) 3<&- 4<&- &
pid_of[cwd]=$!
next_snapshot
held[bind]=$time
mount --bind "$at/$time/d" "$work/bound" || fail "bind mount"
next_snapshot
held[root]=$time
mount.toystore "$work/part" --seed "$(host 1)" --root ".toystore/at/$time/d" 3<&- 4<&- || fail "--root"
next_snapshot
read_once=$time
cat "$at/$time/d/f" >/dev/null

read_many() { # PREFIX
    local name
    for name in "$1"{1..45}; do
        ts 1 snapshot "$name" >/dev/null && [ "$(cat "$at/$name/d/f")" = text ] &&
            ts 1 snapshot --release "$name" >/dev/null || return 1
    done
}
readers=()
for prefix in a b c d e f; do
    read_many $prefix &
    readers+=($!)
done
for reader in "${readers[@]}"; do
    wait "$reader" || fail "not all of 270 snapshots can be read"
done

wait_for 60 has_expired "$read_once" || fail "a snapshot that was read once is held for good"
for use in "${!held[@]}"; do
    is_listed "${held[$use]}" || fail "a snapshot has expired in spite of: $use"
done
[ "$(cat /dev/fd/3 /dev/fd/4/f "/proc/${pid_of[cwd]}/cwd/f" "$work/bound/f" "$work/part/f" | grep -c text)" = 5 ] ||
    fail "a held snapshot cannot be read"
[ "$(readlink "/proc/${pid_of[cwd]}/cwd")" = "$at/${held[cwd]}/d" ] || fail "a working directory has lost its path"

exec 3<&- 4<&-
kill_node cwd
umount "$work/bound" "$work/part" || fail "umount"
for use in "${!held[@]}"; do
    wait_for 30 has_expired "${held[$use]}" || fail "the hold outlasts its use: $use"
done
