#!/usr/bin/env bash
# toystore locks: each kind of lock and of PATH, files that change their names, delegated trees and a handover.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/lock_holders.sh
. "$(dirname "$0")/lock_holders.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"
start_cluster 1 --partitions 16 "${production_probes[@]}"
start_mount a --name a --seed "$(host 1)" "${production_probes[@]}"
start_mount b --name b --seed "$(host 1)" "${production_probes[@]}" -o delegate
mkdir -p "$work"/a/{docs/deep,other,free}
lists 0 ""
says 1 "no such file" locks "$work/a/absent"

hold flock write 0 0 a/docs/deep/f
first=$holder whole="a /a alive $holder held flock write 0 EOF"
ln -s docs "$work/a/link"
for path in "" / docs link docs/deep/f "$work/b/docs/deep/f" "$work/b/docs/"; do
    lists 0 "$path" "$whole docs/deep/f"
done
lists 0 free
says 0 "\"path\": \"docs/deep/f\", \"inode\": \"$(stat -c %i "$work/a/docs/deep/f")\", \"unlinked\": false" locks --json "$work/a"

hold posix write 10 5 a/db
ranges=("a /a alive $holder held fcntl write 10 14 db")
hold ofd read 100 0 b/db
ranges+=("b /b alive $holder held fcntl read 100 EOF db")
request posix read 12 1 b/db
wait_for 20 has_locks 0 db "${ranges[@]}" "b /b alive $holder waiting fcntl read 12 12 db" || fail "no waiter"
kill "$holder"
wait_for 20 has_locks 0 db "${ranges[@]}" || fail "the waiter stays"

# The holder knows nothing of what the other mount does to the names.
mv "$work/b/docs" "$work/b/papers"
lists 0 "" "${ranges[@]}" "$whole papers/deep/f"
mv "$work/b/papers/deep/f" "$work/b/papers/g"
lists 0 papers "$whole papers/g"
lists 0 papers/deep
ln "$work/b/papers/g" "$work/b/other/h"
lists 0 other "$whole other/h"
lists 0 other/h "$whole other/h"

mount.toystore none "$work/a" -o remount,restart || die "no handover"
lists 0 "" "${ranges[@]}" "$whole papers/g"
kill "$first"
wait_for 5 has_locks 0 "" "${ranges[@]}" || fail "a released lock is listed"

hold flock read 0 0 a/free/gone
rm "$work/a/free/gone"
touch "$work/a/free/gone"
lists 0 free "a /a alive $holder held flock read 0 EOF free/gone (deleted)"
lists 0 free/gone
lists 0 other

mkdir -p "$work/b/tree/sub"
hold flock write 0 0 b/tree/sub/$'odd\n\xff'
says 0 '"tree/sub/odd\n\377"' --node "$(host 1)" locks
says 0 '"path_hex": "747265652f7375622f6f64640aff"' locks --json "$work/a/tree"
