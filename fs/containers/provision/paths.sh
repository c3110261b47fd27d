# shellcheck shell=bash disable=SC2154 # toystore-provision sets the variables
# Finds the PersistentVolumes that need a directory: those whose path leads through it, to it, or to one of its parents.
# Paths are resolved in the store, and compared by device and inode number, so that their spelling does not matter.
#
# The pod sees nothing else of its node. A path outside the store may return to it through a link or a mount, so such a
# volume prevents deletions until the administrator annotates it or its class. The manifest of release 0.4.0 mounts the
# node's root and passes --host-root; those paths are then resolved there.
links_max=40 # as in Linux
unrelated=toystore/unrelated # the annotation
advice_chars_max=300 # of names, so that the command fits into an event
stat_timeout_s=30
declare -A stat_of=()

# walk PATH: prints "through ID" for each file that the resolution of a path of the node visits, and "to ID" for the last.
# It goes on after a missing name, which may be created later, and ends with "outside" at a name that the pod cannot see.
# Fails if a name can be neither found nor ruled out.
walk() {
    local rest=./$1/ at='' name local_path id='' links=0 target
    while [ -n "$rest" ]; do
        name=${rest%%/*} rest=${rest#*/}
        case $name in
        '') continue ;;
        .) ;;
        ..) at=${at%/*} ;;
        *) at+=/$name ;;
        esac
        [[ -n $host_root || $at/ == "$mount"/* || $mount/ == "$at"/* ]] || { echo outside && return 0; }
        local_path=$host_root${at:-/}
        [[ $at/ != "$mount"/* ]] || local_path=.${at#"$mount"}
        id=${stat_of[$local_path]:-$(timeout -s KILL $stat_timeout_s stat -c '%d:%i %F' "$local_path" 2>&1 || true)}
        stat_of[$local_path]=$id
        case $id in
        [0-9]*" symbolic link")
            [ $((++links)) -le $links_max ] || return 0
            target=$(readlink -vn "$local_path" && echo /) || return 1
            rest=./$target$rest at=${at%/*}
            [[ $target != /* ]] || at=''
            ;;
        [0-9]*) echo "through ${id%% *}" ;;
        *@("No such file or directory"|"Not a directory"|"File name too long")) id=missing ;;
        *) echo "${id:-$at does not answer}" >&2 && return 1 ;;
        esac
    done
    echo "to ${id%% *}"
}

# Writes "volume NAME IS_UNRELATED" and the walk of each volume to $scratch/paths. The jobs of a pass share the file for
# one interval.
index_paths() {
    local other name is_unrelated indexed_at
    if read -r indexed_at 2>/dev/null <"$scratch/pass/indexed" && [ $SECONDS -lt $((indexed_at + interval_s)) ]; then
        return 0
    fi
    list /api/v1/persistentvolumes | jq -j --slurpfile lists "$scratch/lists" --arg unrelated $unrelated '
        def is_unrelated: .metadata.annotations[$unrelated] == "true";
        [$lists[0].items[] | select(is_unrelated).metadata.name] as $classes
        | .items[] | (.spec | .local // .hostPath // empty) as $source
        | (is_unrelated or IN(.spec.storageClassName; $classes[])) as $is_unrelated
        | "\(.metadata.name):\($is_unrelated):\($source.path | explode - [0] | implode)\u0000"' >"$scratch/others" || exit 1
    # One command covers most volumes. A directory that it misses gets its own in walk.
    while IFS= read -rd '' other; do
        stat_of[${other#* }]="${other%% *} directory"
    done < <(find ./volumes/ -mindepth 1 -maxdepth 1 -name 'pvc-*' -type d -exec stat --printf '%d:%i %n\0' {} + 2>/dev/null)
    while IFS= read -rd '' other; do
        beat
        name=${other%%:*} other=${other#*:}
        is_unrelated=${other%%:*} other=${other#*:}
        echo "volume $name $is_unrelated"
        # Another node may have a link or a mount that this one lacks.
        [[ ! /$other/ =~ /(pvc-${uuid}[^/]*)/ ]] || echo "names ${BASH_REMATCH[1]}"
        walk "$other" || fail "cannot tell whether the volume $name uses the same directory; repair its path, or delete it"
    done <"$scratch/others" >"$scratch/paths" || exit 1
    echo $SECONDS >"$scratch/pass/indexed"
}

# Ends the job if a volume other than its own needs the directory, or may need it.
need_unused() { # PATH
    local steps other
    index_paths
    steps=$(walk "$mount/$1") || exit 1
    other=$(PATTERNS="${steps//through/to}"$'\n'"through ${steps##* }"$'\n'"names ${1##*/}" awk -v own="$volume" '
        BEGIN { count = split(ENVIRON["PATTERNS"], patterns, "\n"); for (i = 1; i <= count; i++) needs[patterns[i]] }
        $1 == "volume" { name = $2 }
        $0 in needs && name != own { print name; exit }' "$scratch/paths") || exit 1
    [ -z "$other" ] || fail "the volume $other uses the same directory, a part or a parent of it;" \
        "delete that volume, or set this one's policy to Retain"
    other=$(awk -v chars_max=$advice_chars_max '
        $1 == "volume" { name = $2; is_unrelated = $3 }
        $1 == "outside" && is_unrelated != "true" && length(names name) < chars_max { names = names " " name }
        END { print names }' "$scratch/paths") || exit 1
    [ -z "$other" ] || fail "cannot tell whether other volumes use the same directory, because their paths lead out of" \
        "$mount, and may return through a link or mount on a node; set this volume's policy to Retain, or if they" \
        "reach no provisioned volume, annotate their storage class or them: kubectl annotate --overwrite pv$other $unrelated=true"
}
