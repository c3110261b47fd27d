# shellcheck shell=bash
# Checks of a release's sample in tests/format-N. Source this instead of lib.sh, and call unpack_sample.
# The checks use the mount $m, the node $node and the HTTP server $http.
#
# To add a release, create a directory with these files:
#   data.tar.xz       the data directory of a single node, or those of a cluster as n1, n2, ...
#   manifest.jsonl    the output of manifest.py in a mount with -o acl
#   snapshot.jsonl    the same for the snapshot named "released" (optional in the oldest samples)
#   metrics.txt, status-keys.txt    the names of all metrics and status keys, one per line (likewise)
#   COMMAND.json      the output of toystore --json COMMAND, for prints (likewise)
#   bucket-NAME.json  the output of bucket_sample.py record (likewise)
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../s3/lib.sh"
tests=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
m=$work/m node=127.0.0.1:3001 http=127.0.0.1:8001

unpack_sample() { # NAME: sets $sample, $directory and $data
    sample=$1 directory=$tests/$1 data=$work/$1
    mkdir "$data"
    python3 -m tarfile -e "$directory/data.tar.xz" "$data" || die "$sample cannot be unpacked"
}

check_tree() { # DIRECTORY MANIFEST [ADDED]
    python3 "$tests/system/lib/manifest.py" "$1" "$directory/$2" "${@:3}" ||
        fail "$sample: $1 differs from $2"
}

check_snapshot() {
    [ ! -e "$directory/snapshot.jsonl" ] || check_tree "$m/.toystore/at/released" snapshot.jsonl
}

prints_names() { ! grep -vxFf <("$2") "$directory/$1"; }
check_names() { # LIST COMMAND: the command prints every line of the list
    [ ! -e "$directory/$1" ] || wait_for 30 prints_names "$@" ||
        fail "$sample: names in $1 no longer exist: $(prints_names "$@")"
}
metric_names() { curl -sf "http://$http/.toystore/metrics" | sed '/^#/d; s/[{ ].*//'; }
status_keys() {
    toystore --node "$node" --json status | python3 -c 'import json, sys; print(*json.load(sys.stdin), sep="\n")'
}

check_interfaces() {
    curl -sf -o /dev/null "http://$http/" || fail "$sample: HTTP does not answer"
    check_names metrics.txt metric_names
    check_names status-keys.txt status_keys
}

prints() { # types|values COMMAND [ARGUMENT...]
    ts 1 --json "${@:2}" 2>/dev/null | python3 "$tests/system/upgrade/json_covers.py" "$1" "$directory/$2.json"
}

have_newest_format() { # DATA_DIRECTORY...
    local newest
    newest=$(sed -n 's/.* DIRECTORY_FORMAT = \([0-9]\).*/\1/p' "$tests/../node/startup/directory.c")
    [ "$(head -qn 1 "${@/%//CLUSTER}" | sort -u)" = "toystore $newest" ]
}

speaks_newest() {
    local newest
    newest=$(sed -n 's/^#define PROTOCOL_HIGH //p' "$tests/../node/wire/messages.h")
    [ "$(json_number protocol <"$m/.toystore/status")" = "$newest" ]
}

# Rewrites the first byte of each regular file, appends a word, and moves everything into all/.
change_and_move_everything() {
    local file
    while IFS= read -rd '' file; do
        head -c 1 "$file" | dd of="$file" conv=notrunc status=none && printf more >>"$file" ||
            fail "$file cannot be changed"
    done < <(find "$m" -type f -printf '%i %p\0' | sort -zu -k1,1 | sed -z 's/^[0-9]* //')
    mkdir "$m/all" && find "$m" -mindepth 1 -maxdepth 1 ! -name all -exec mv -t "$m/all" {} + ||
        fail "$sample: mv"
    check_tree "$m/all" manifest.jsonl more
    check_snapshot
}

remove_everything() {
    rm -r "$m/all" && [ -z "$(ls -A "$m")" ] || fail "$sample: not all can be removed"
    check_snapshot
}

end_mount() {
    umount "$m" && wait "${pid_of[m]}" || fail "$sample: the mount ends with status $?"
    unset "pid_of[m]"
}
