#!/usr/bin/env bash
# Opens each release's sample of a single node (see sample.sh), and compares its files with the manifest.
# Then changes, moves and deletes every file, with a restart in between. The sample's snapshot must not
# change, and the metrics and status keys of that release must still exist.
. "$(dirname "$0")/sample.sh"

for name in format-1 format-2 format-3; do
    unpack_sample $name
    start_mount m --data "$data" -o acl --http 8001
    check_tree "$m" manifest.jsonl
    check_snapshot
    wait_for 20 speaks_newest || fail "$sample: the newest protocol version does not become active"
    check_interfaces
    change_and_move_everything
    end_mount
    start_mount m --data "$data" -o acl
    check_tree "$m/all" manifest.jsonl more
    remove_everything
    end_mount
done
