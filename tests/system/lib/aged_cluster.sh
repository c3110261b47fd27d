# shellcheck shell=bash
# aged_cluster.sh: makes a new cluster behave like one that has been in use.

# Creates and removes FILES files through a mount, and waits until the tombstones are collected. That raises the epoch
# of each partition that had one. Snapshots are off meanwhile, because one at a full minute would keep the tombstones.
age_cluster() { # HOST MOUNT_POINT FILES
    local removed=$2/removed command=(toystore ${secret_file:+--secret-file "$secret_file"} --node "$1:3001")
    "${command[@]}" config history off >/dev/null &&
        mkdir "$removed" && seq -f "$removed/%.0f" "$3" | xargs touch && rm -r "$removed" &&
        wait_for 300 has_collected_tombstones $(($3 / 20)) "${command[@]}" &&
        "${command[@]}" config history on >/dev/null
}

has_collected_tombstones() { # MOST_LEFT COMMAND...
    local left
    left=$("${@:2}" collect --json | json_number tombstones) && ((left <= $1)) && return
    sleep 1 # each question starts another collection
    return 1
}
