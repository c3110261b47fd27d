#!/usr/bin/env bash
# Opens the data directory of each release (tests/format-N) and compares its files with the manifest.
# Then changes, moves and deletes every file, with a restart in between. The sample's snapshot must not
# change, and the metrics and status keys of that release must still exist.
#
# To add a release, create a directory with these files:
#   data.tar.xz       the data directory of a single node
#   manifest.jsonl    the output of manifest.py in a mount with -o acl
#   snapshot.jsonl    the same for the snapshot named "released" (optional in the oldest samples)
#   metrics.txt, status-keys.txt    the names of all metrics and status keys, one per line (likewise)
. "$(dirname "$0")/../lib.sh"
here=$(dirname "$0")
as_written() { python3 "$here/../lib/manifest.py" "$@" || fail "$sample: otherwise than $2 says"; }
speaks_newest() { [ "$(json_number protocol <"$m/.toystore/status")" -ge 3 ]; }
end_mount() {
    umount "$m" && wait "${pid_of[m]}" || fail "$sample: the mount ends with status $?"
    unset "pid_of[m]"
}
# One name of each regular file, closed by a NUL.
files() { find "$1" -type f -printf '%i %p\0' | sort -zu -k1,1 | sed -z 's/^[0-9]* //'; }

check_snapshot() {
    [ -e "$directory/snapshot.jsonl" ] || return 0
    as_written "$m/.toystore/at/released" "$directory/snapshot.jsonl"
}
check_names() { # LIST COMMAND: the command prints every line of the list
    local missing
    [ -e "$directory/$1" ] || return 0
    missing=$("$2" | grep -vxFf - "$directory/$1")
    [ -z "$missing" ] || fail "$sample: names in $1 no longer exist: $missing"
}
metric_names() { curl -sf http://127.0.0.1:8001/.toystore/metrics | sed '/^#/d; s/[{ ].*//'; }
status_keys() { toystore --json status | python3 -c 'import json, sys; print(*json.load(sys.stdin), sep="\n")'; }

m=$work/m
samples=0
for manifest in "$here"/../../format-*/manifest.jsonl; do
    directory=$(dirname "$manifest")
    sample=$(basename "$directory") data=$work/$(basename "$directory")
    mkdir "$data"
    python3 -m tarfile -e "$directory/data.tar.xz" "$data" || die "$sample cannot be unpacked"
    samples=$((samples + 1))
    start_mount m --data "$data" -o acl --http 8001
    as_written "$m" "$manifest"
    check_snapshot
    wait_for 20 speaks_newest || fail "$sample: a cluster of this version alone stays with the old one"
    curl -sf -o /dev/null http://127.0.0.1:8001/ || fail "$sample: HTTP does not answer"
    check_names metrics.txt metric_names
    check_names status-keys.txt status_keys

    files "$m" | while IFS= read -rd '' file; do # its first byte once more, and a word at the end
        head -c 1 "$file" | dd of="$file" conv=notrunc status=none && printf more >>"$file" ||
            fail "$file cannot be changed"
    done
    mkdir "$m/all" && find "$m" -mindepth 1 -maxdepth 1 ! -name all -exec mv -t "$m/all" {} + ||
        fail "$sample: mv"
    as_written "$m/all" "$manifest" more
    check_snapshot
    end_mount
    start_mount m --data "$data" -o acl
    as_written "$m/all" "$manifest" more
    rm -r "$m/all" && [ -z "$(ls -A "$m")" ] || fail "$sample: not all can be removed"
    check_snapshot
    end_mount
done
[ "$samples" -ge 3 ] || fail "found only $samples samples in tests/format-*"
