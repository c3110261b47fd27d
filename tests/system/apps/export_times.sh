#!/usr/bin/env bash
# A new name changes its directory's times, even if a machine with a faster clock has set them. An NFS client would
# otherwise keep its listing for good.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount exported --seed "$(host 1)" --host "$(host 20)" -o export
start_mount other --seed "$(host 1)" --host "$(host 21)"
mkdir "$work/exported/directory" && touch -d '50 seconds' "$work/exported/directory" || die "no directory"
has_new_mtime() { [ "$(stat -c %y "$work/exported/directory")" != "$mtime" ]; }
for name in other/directory/{first,second} exported/directory/{third,fourth}; do
    mtime=$(stat -c %y "$work/exported/directory")
    mkdir "$work/$name" || die "cannot create $name"
    wait_for 10 has_new_mtime || die "$name leaves the mtime alone"
done
