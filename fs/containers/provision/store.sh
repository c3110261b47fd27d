# shellcheck shell=bash disable=SC2154,SC2034 # it shares variables with toystore-provision
# The provisioner's access to the mount and to the cluster. Paths are relative to the mount.
FUSE_TYPE=65735546
NOT_MOUNTED=3 # an exit status

store() { "${toystore[@]}" --node "$node" "$@" </dev/null; }

mount_answers() { [ "$(stat -f -c %t "$mount" 2>/dev/null)" = $FUSE_TYPE ]; }

# Changes into the mount, and sets node, cluster and protocol. Exits with 1 during an outage of the cluster, and
# with NOT_MOUNTED if only a new mount can help.
enter_mount() {
    local said
    { cd "$mount" && stat -f -c %t . && cat .toystore/status; } >"$scratch/mount.$BASHPID" 2>&1
    said=$(<"$scratch/mount.$BASHPID") || exit 1
    rm "$scratch/mount.$BASHPID"
    case $said in
    $FUSE_TYPE$'\n{'*)
        said=$(jq -er 'select(.cluster > "") | "\(.rpc_address) \(.cluster) \(.protocol)"' <<<"${said#*$'\n'}") ||
            fail "toystore-provision: the mount at $mount has not joined its cluster; waiting"
        read -r node cluster protocol <<<"$said"
        return
        ;;
    *"not connected" | *"connection abort") say "the mount process of $mount has ended; mount the store again" ;;
    *"No such file or directory" | *"Not a directory" | *$'\n{'*)
        say "$mount is not the root of a toystore mount; mount the whole store there"
        ;;
    *) fail "toystore-provision: the cluster of $mount does not answer (${said##*: }); waiting; see toystore status" ;;
    esac
    exit $NOT_MOUNTED
}

# Volumes have mode 777, so only their parent keeps the hosts' users out.
secure_volumes() {
    local found
    [ -d volumes ] || mkdir -p volumes || return 1
    [ ! -L volumes ] || [ "$(stat -c %u volumes)" = $EUID ] ||
        fail "toystore-provision: $mount/volumes is another user's symbolic link; remove it"
    found=$(stat -L -c 'owner %u and mode %a' volumes) || return 1
    [[ $found != "owner $EUID and mode "*700 ]] || return 0
    chown $EUID volumes && chmod 700 volumes && say "closed $mount/volumes to other users; it had $found"
}

is_lack_of_space() { [[ $1 == *@("No space left on device"|"Disk quota exceeded")* ]]; }

# A mount that was declared dead has lost its locks, and then fails writes to the locked file. A full store fails
# them too, but needs the deletions.
need_lock() {
    local said
    said=$(printf '%s\n' "$HOSTNAME" 2>&1 >&"$lock") || is_lack_of_space "$said" || fail "the lock in $mount/volumes is lost"
}

# Unlike test -d, this ends the job if the store cannot tell, and refuses a symbolic link.
has_directory() { # PATH
    local kind
    kind=$(stat -c %F "$1" 2>&1)
    case $kind in
    directory) return 0 ;;
    *"No such file or directory") return 1 ;;
    *) fail "$mount/$1 is not a usable directory: $kind" ;;
    esac
}

# Prints the number that identifies a directory on all mounts. With -o inode32, stat shows another one.
inode_of() { # PATH
    [[ $(getfattr --only-values --name toystore.mount "$1") =~ \"ino\":\ *([0-9]+)\}$ ]] ||
        fail "cannot read the inode number of $mount/$1"
    echo "${BASH_REMATCH[1]}"
}

# ---- quotas and storage classes ----

# Prints the limit on files in the quota of that very directory: 0 for none, and nothing if it has no quota.
file_limit_of() { # PATH
    local quotas
    quotas=$(store --json quota "$1" 2>"$scratch/said") || true # it also fails if only the usage is unknown
    [ -n "$quotas" ] || fail "$(<"$scratch/said")"
    jq '.[].files' <<<"$quotas"
}

# Keeps a limit on files that the administrator has set.
set_quota() { # PATH BYTES
    local files
    files=$(file_limit_of "$1") || exit 1
    [ "$files" != 0 ] || files=''
    store quota "$1" "$2" ${files:+"$files"}
}

remove_setting() { # quota|class PATH
    local said
    said=$(store "$1" "$2" none 2>&1) || [[ $said == *"this directory has no $1"* ]] || fail "$said"
}

# Removes the quotas and classes that are listed below a directory, and its own class. The lists have the original
# paths, so an entry whose directory has moved, perhaps out of the volume, stays. No pod's symbolic link is followed.
remove_inner_settings() { # PATH
    local kind inner real lists
    real=$(realpath "$1") || exit 1
    lists=$({ store --json config && store --json class; } 2>"$scratch/said") || fail "$(<"$scratch/said")"
    jq -js --arg top "$1" '
        (.[0].quotas[].path | select(startswith($top + "/")) | "quota:\(.)\u0000"),
        (.[1][] | select(.moved | not).path | select(. + "/" | startswith($top + "/")) | "class:\(.)\u0000")' \
        <<<"$lists" >"$scratch/settings" || exit 1
    while IFS= read -rd '' inner; do
        beat
        kind=${inner%%:*} inner=${inner#*:}
        [[ -d $inner && $(realpath "$inner") == "$real${inner#"$1"}" ]] || continue
        [ "$kind" = class ] || [ -n "$(file_limit_of "$inner")" ] || continue
        remove_setting "$kind" "$inner"
    done <"$scratch/settings"
}
