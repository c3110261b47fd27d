#!/usr/bin/env bash
# A change of a name changes its directory's times, even if a machine with a faster clock has set them. An NFS client
# would otherwise keep its listing for good.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1 --http "$(host 1):8001"
start_mount exported --seed "$(host 1)" --host "$(host 20)" -o export
start_mount other --seed "$(host 1)" --host "$(host 21)"
mkdir "$work/exported/directory" && touch -d '50 seconds' "$work/exported/directory" || die "no directory"

has_new_times() {
    local mtime ctime
    read -r mtime ctime < <(stat -c '%.9Y %.9Z' "$work/exported/directory")
    [ "$mtime" != "$old_mtime" ] && [ "$ctime" != "$old_ctime" ]
}
changes_times() { # COMMAND...
    read -r old_mtime old_ctime < <(stat -c '%.9Y %.9Z' "$work/exported/directory")
    "$@" >/dev/null || die "status $? from: $*"
    wait_for 10 has_new_times || die "the times stay after: $*"
}

for name in other/directory/{first,second} exported/directory/{third,fourth}; do
    changes_times mkdir "$work/$name"
done
changes_times mv "$work"/other/directory/{first,renamed}
changes_times ts 1 put directory/command text
changes_times curl -sSf -X PUT --data text "http://$(host 1):8001/directory/http"
changes_times curl -sSf -X DELETE "http://$(host 1):8001/directory/http"
changes_times ts 1 rm directory/command
