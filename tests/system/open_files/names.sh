#!/usr/bin/env bash
# Readers, mappings and writers on mount b keep their data, in whichever way the files lose their names elsewhere.
# The holder `old` has had its files open for long, and the others open theirs just before the deletion.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
start_store 3 "${production_probes[@]}"
add_mount web --http "$(host 9):8080" "${production_probes[@]}"
mkdir "$a/bucket"
head -c 3M /dev/urandom >"$work/large"
url=http://$(host 9):8080

# Each takes the keys of some files in one directory.
by_unlink() { (cd "$a" && rm "$@"); }
by_rename() { for key; do echo new >"$a/new" && mv "$a/new" "$a/$key" || return; done; }
by_rm_r() { rm -r "${a:?}/${1%/*}"; }
by_command() { for key; do ts 2 rm "$key" || return; done; }
by_command_r() { ts 2 rm -r "${1%/*}" 2>>"$work/commands.log"; }
by_http_delete() { for key; do curl -fsS -X DELETE "$url/$key" || return; done; }
by_s3_put() { for key; do s3 3 PUT "/$key" "@$here/names.sh" || return; done; }
by_s3_delete() { for key; do s3 3 DELETE "/$key" || return; done; }
by_links() { for key; do ln "$a/$key" "$a/link" && rm "$a/$key" && ts 2 rm link || return; done; }
# These overwrite in place, so the file keeps its name.
by_put_small() { for key; do ts 2 put "$key" small || return; done; }
by_put_large() { for key; do ts 2 put "$key" <"$work/large" || return; done; }
by_http_put() { for key; do curl -fsS -T "$work/large" "$url/$key" || return; done; }
deletions=(unlink rename rm_r command command_r http_delete s3_put s3_delete links)
overwrites=(put_small put_large http_put)

# Sets `keys` to the files of a holder. Nobody opens those of the group `unopened`.
select_keys() { # GROUP WAY
    local kinds=(read map write dirty)
    [[ $2 != *put_* && $2 != http_put ]] || kinds=(read map)
    [ "$1" != unopened ] || kinds=(read)
    [ "$1" != old ] || [[ $2 != unlink && $2 != command* ]] || kinds+=(copy paged.read paged.write)
    keys=("${kinds[@]/#/bucket/$1-$2/$1-$2.}")
}
make_group() { # GROUP
    local way paths=()
    for way in "${deletions[@]}" "${overwrites[@]}"; do
        select_keys "$1" "$way"
        paths+=("${keys[@]}")
    done
    make_files "${paths[@]/#/$a/}"
}
remove() { # GROUP WAY
    select_keys "$@"
    "by_$2" "${keys[@]}" || die "$2 fails"
}
hold_keys() { # GROUP WAY
    select_keys "$@"
    hold "$1-$2" "${keys[@]/#/$b/}"
}

make_group old
make_group new
for way in "${deletions[@]}" "${overwrites[@]}"; do hold_keys old "$way"; done
await_reclamation
kept=$(stored_chunks)
make_group unopened
for way in "${deletions[@]}" "${overwrites[@]}"; do
    hold_keys new "$way"
    for group in new old unopened; do remove $group "$way"; done
done
await_reclamation
# put_large and http_put have written five files each. A dirty writer may have published a chunk meanwhile, and its
# file's deleter then stores the last version as another one.
named=$((10 * file_chunks))
await_chunks $((kept + named + 2 * ${#deletions[@]}))
expect_no_damage "with open files"
holders verify "${deletions[@]/#/old-}" "${deletions[@]/#/new-}" "${overwrites[@]/#/old-}" "${overwrites[@]/#/new-}"
holders unlinked "${deletions[@]/#/old-}" "${deletions[@]/#/new-}"
[ "$(cat "$b"/bucket/old-rename/*.write)" = new ] || fail "a writer has changed the file that replaced its own"
[ -z "$(find "$a/bucket" -type f -name '*-unlink.*')" ] || fail "a writer has brought a deleted name back"

release "${deletions[@]/#/old-}" "${deletions[@]/#/new-}" "${overwrites[@]/#/old-}" "${overwrites[@]/#/new-}"
await_chunks $named
cmp "$work/large" "$b"/bucket/old-put_large/*.read || fail "the next open does not show the new version"
expect_no_damage "in the end"
