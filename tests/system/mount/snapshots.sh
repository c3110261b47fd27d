#!/usr/bin/env bash
# Named snapshots in mounts: they appear at once, end with ESTALE, and "unknown" is never "none".
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount a --seed "$(host 1)"
start_mount b --seed "$(host 2)"
a=$work/a at=$work/b/.toystore/at
snapshot() { ts 1 snapshot "$@" >/dev/null || die "snapshot $*"; }
fails_with() { # WORDS COMMAND...
    local said
    said=$("${@:2}" 2>&1) && fail "${*:2} succeeds: $said"
    grep -q "$1" <<<"$said" || fail "${*:2}: $said"
}

mkdir -p "$a/d/sub"
echo first >"$a/d/f"
head -c 3000000 /dev/urandom >"$a/d/large"
python3 - "$a/d/app.db" <<'END' || die "no database"
import os, sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None)
db.executescript("pragma journal_mode=wal; create table t(a); insert into t values (1), (2), (3)")
os._exit(0)  # leaves the -wal and -shm files, as a running program has them
END
ls "$at" >/dev/null || fail "the snapshots cannot be listed"
fails_with "No such file" ls "$at/s"
snapshot s
[ "$(cat "$at/s/d/f")" = first ] || fail "a new snapshot is not there at once"
# The mount's first STATX, which is not implemented. Only after ENOSYS does the kernel send GETATTR instead.
stat -c %W "$at/s/d/f" >/dev/null || fail "statx with the birth time fails in a snapshot"
[ "$(stat -c %i "$at/s")" = "$(stat -c %i "$at/s/.")" ] || fail "the top of a snapshot has two inode numbers"
rows=$(python3 -c "import sqlite3; print(*sqlite3.connect('file:$at/s/d/app.db?mode=ro', uri=True).execute('select count(*) from t').fetchone())")
[ "$rows" = 3 ] || fail "SQLite reads '$rows' rows"

odd='a "final" \ one'
snapshot "$odd"
[ "$(cat "$at/$odd/d/f")" = first ] || fail "a snapshot with quotes in its name: $(ls "$at")"
snapshot --release "$odd"

mkdir "$work/new" "$work/part"
mount.toystore "$work/new" --seed "$(host 3)" && ls "$work/new/.toystore/at" >"$work/listed" || fail "a new mount"
grep -qx s "$work/listed" || fail "a new mount lists: $(cat "$work/listed")"
mount.toystore "$work/part" --seed "$(host 3)" --root .toystore/at/s || fail "--root of a snapshot"
[ "$(cat "$work/part/d/f")" = first ] || fail "--root of a snapshot shows something else"

# A name that is released and taken again is a new snapshot; the users of the old one get errors.
exec 3<"$at/s/d" 4<"$at/s/d/sub"
echo second >"$a/d/f"
snapshot --release s
fails_with Stale cat "$at/s/d/f"
snapshot s
[ "$(cat "$at/s/d/f")" = second ] || fail "a name that was taken again shows the old snapshot"
fails_with Stale cat /dev/fd/3/f
fails_with Stale cat /dev/fd/3/absent
fails_with Stale python3 -c 'import os; os.listdir(4)'
fails_with Stale ls "$work/part/d"
exec 3<&- 4<&-
umount "$work/part" || fail "the mount of a snapshot that is gone cannot be unmounted"

# Forgotten data is not served from a cache, even while another program has the file open.
echo password >"$a/d/secret"
cp "$a/d/large" "$a/d/large-secret"
snapshot t
exec 3<"$at/t/d/secret" 4<"$at/t/d/large-secret"
cat <&3 >/dev/null && cat <&4 >/dev/null || fail "the secrets cannot be read"
for name in secret large-secret; do
    rm "$a/d/$name"
    ts 1 history --forget "d/$name" >/dev/null || fail "history --forget $name"
    head -c 1 "$at/t/d/$name" >/dev/null 2>&1 && fail "$name is still served"
done
exec 3<&- 4<&-
[ "$(cat "$at/t/d/f")" = second ] || fail "forgetting has spoilt the snapshot"

# Only this mount has a short timeout, which a slow machine could reach with all nodes running.
start_mount impatient --seed "$(host 2)" -o timeout=2
at=$work/impatient/.toystore/at
wait_for 30 ls "$at" || die "a new mount cannot list the snapshots"
kill -STOP "${pid_of[1]}" "${pid_of[2]}" "${pid_of[3]}"
ls -d "$at/never" 2>"$work/said" &
looks_up=$!
fails_with "Input/output\|timed out" ls "$at"
wait $looks_up
grep -q "Input/output\|timed out" "$work/said" || fail "a lookup without a quorum: $(cat "$work/said")"
