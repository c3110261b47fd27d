# shellcheck shell=bash disable=SC2154 # toystore-provision sets the variables
# The provisioner's work directories, in volumes/.work. Each has the record `owner` before it has anything else, with
# the directory's own inode number and the Kubernetes cluster. A directory without a matching record is never emptied.
#
#   pvc-UID           A volume that is being created: `tree`, and before that gets its final name, its `inode`.
#                     It exists before the claim has our finalizer, and until the claim has lost it.
#   trash-N           `tree` is being deleted.
#   deleted-TIME-N    The snapshot of this name is ours, and is released a day after TIME, or for its space.
work_area=volumes/.work
PROTOCOL_TRASH=8 # allows toystore rm -r
undo_s=86400 undo_snapshots_max=16 removals_max=4

write_record() { echo "$2" >"$1" && sync "$1" "${1%/*}"; } # FILE TEXT

# Prints nothing for a missing file, and fails if the store cannot tell.
read_record() { # FILE
    local said
    if said=$(cat "$1" 2>&1); then
        echo "$said"
    elif [[ $said != *"No such file or directory" ]]; then
        fail "$said"
    fi
}

is_our_work() { # DIRECTORY
    local inode record
    [[ -d $1 && ! -L $1 ]] || return 1
    inode=$(inode_of "$1") && record=$(read_record "$1/owner") || exit 1
    [ "$record" = "$inode $kubernetes_id" ]
}

open_work() { # DIRECTORY
    local inode record contents
    has_directory $work_area || mkdir $work_area || return 1
    has_directory "$1" || mkdir "$1" || return 1
    inode=$(inode_of "$1") && record=$(read_record "$1/owner") && contents=$(ls -A -I owner "$1") || return 1
    [ "$record" != "$inode $kubernetes_id" ] || return 0
    [[ -z $contents || $record == "$inode "* ]] || fail "the provisioner has not created $mount/$1; move it away"
    write_record "$1/owner" "$inode $kubernetes_id" && sync $work_area
}

# While a clone still writes there, a later sweep closes the directory.
close_work() { # DIRECTORY
    local contents
    cancel_task "${1##*/}" || return 0
    contents=$(ls -A -I owner -I inode "$1") || return 1
    if [ -z "$contents" ]; then
        rm -f "$1"/{inode,owner} && rmdir "$1"
    else
        discard "$1" && say "removed the abandoned directory $1"
    fi
}

# Moves a directory to the trash, which the sweep empties.
discard() { # PATH
    local trash=$work_area/trash-$SRANDOM$SRANDOM said
    need_lock
    said=$({ open_work $trash && mv -T "$1" $trash/tree; } 2>&1) && return
    is_lack_of_space "$said" || fail "$said"
    rm -rf --one-file-system "$1"
}

# The cluster expires the snapshots of toystore rm -r when it needs their space, but never a named one.
is_short_of_space() {
    local status=$scratch/pass/status
    [ -e "$status" ] || store --json status >"$status" 2>/dev/null || true # it fails with any warning
    [ "$(jq '.health.percent_full >= 90' "$status")" = true ]
}

# Prints the name of a snapshot that is newer than the lists of this pass. The deletions of a pass share it.
take_undo_snapshot() {
    local name=deleted-$pass_id taken=("$work_area"/deleted-*)
    ! cat "$scratch/pass/snapshot" 2>/dev/null || return 0
    ! is_short_of_space || fail "a disk is almost full"
    [ ${#taken[@]} -lt $undo_snapshots_max ] || fail "the deletions of the last day have $undo_snapshots_max snapshots"
    open_work "$work_area/$name" && store snapshot "$name" >/dev/null && tee "$scratch/pass/snapshot" <<<"$name"
}

# Removes the name of a volume's directory, and prints how to undo that. Its space is freed in the background.
remove_tree() { # PATH
    local said
    need_lock
    if [ "$protocol" -ge $PROTOCOL_TRASH ]; then
        said=$(store rm -r --no-wait "$1" 2>&1) || fail "$said"
        echo "${said##*toystore: removed "$1"; }"
    elif said=$(take_undo_snapshot 2>"$scratch/said"); then
        discard "$1" && echo "to undo this within a day: toystore undelete --at $said $1"
    else
        discard "$1" && echo "there is no undo, because no snapshot could be kept: $(tail -n 1 "$scratch/said")"
    fi
}

# ---- the sweep ----

expire_snapshot() { # DIRECTORY
    local name=${1##*/} taken_at snapshots
    IFS=- read -r _ taken_at _ <<<"$name"
    snapshots=$(ls .toystore/at) || return 1
    if grep -qxF "$name" <<<"$snapshots"; then
        [ $((EPOCHSECONDS - taken_at)) -gt $undo_s ] || is_short_of_space || return 0
        store snapshot --release "$name" || return 1
    fi
    close_work "$1"
}

empty_trash() { # DIRECTORY
    local pending=("$scratch"/tasks/trash-*.{wanted,running})
    if ! has_directory "$1/tree"; then
        close_work "$1"
    elif [ ${#pending[@]} -lt $removals_max ]; then
        want_task "${1##*/}" remove "$1"
    fi
}

close_if_abandoned() { grep -qF "\"volume\":\"${1##*/}\"" "$scratch/jobs" || close_work "$1"; }

# A crash before the record is written, or after it is removed, leaves a directory without any data.
close_if_blank() { # DIRECTORY
    local contents
    [[ -d $1 && ! -L $1 ]] || return 0
    contents=$(find "$1" -mindepth 1 ! \( -name owner -type f -empty \) -print -quit) || return 1
    [ -n "$contents" ] || { rm -f "$1/owner" && rmdir "$1"; }
}

sweep_each() { # FUNCTION DIRECTORY...
    local work status=0
    for work in "${@:2}"; do
        beat
        (if is_our_work "$work"; then "$1" "$work"; else close_if_blank "$work"; fi) || status=1
    done
    return $status
}

sweep() {
    local status=0
    sweep_each close_if_abandoned "$work_area"/pvc-* || status=1
    sweep_each expire_snapshot "$work_area"/deleted-* || status=1
    sweep_each empty_trash "$work_area"/trash-* || status=1
    return $status
}
