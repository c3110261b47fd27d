#!/usr/bin/env bash
# acknowledged.sh [small]
# A single node loses records, names and new versions. After the acknowledgement, mirrors and incremental backups
# succeed and keep their copies of these, but still pass deletions on.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
start_node 1 --partitions 16
start_site 2 far
wait_for 60 has_snapshots near || die "near takes no snapshots"
cd "$work" || die "no scratch directory"
skip_final_check "records are destroyed"
archives=100
mirror() { near mirror docs --state state -- toystore --node "$(host 2)" receive docs; }
backup() { near backup "chain/$((++archives)).tar" docs --index index; }
both_say() { # TEXT
    says 0 "$1" mirror
    says 0 "$1" backup
}
both_have() { # NAMES
    rm -rf far/restored
    says 0 "" far restore chain restored
    for copy in docs restored; do
        [ "$(cd far/$copy && find . -type f -printf '%P\n' | sort | xargs)" = "$1" ] || fail "$copy has $(find far/$copy)"
    done
}
restart() { # COMMAND...: runs while the node is stopped
    stop_node 1
    "$@" || die "$* fails"
    start_node 1 --partitions 16
    wait_for 60 settled 1 1 || die "the node does not come back"
    wait_for 60 has_snapshots near || die "near takes no snapshots"
}
damage_value() { # TEXT
    local file files
    mapfile -t files < <(grep -rl "$1" d1/values)
    for file in "${files[@]}"; do
        printf '\377' | dd of="$file" bs=1 seek="$(grep -abo "$1" "$file" | sed -n '9s/:.*//p')" conv=notrunc status=none
    done
    [ "${#files[@]}" -gt 0 ]
}
damage_database() { # SUFFIX TEXT...
    python3 - "$(echo d1/db/*."$1")" "${@:2}" <<'PYTHON'
import sys
left = set(sys.argv[2:])
for path in sys.argv[1].split():
    with open(path, "r+b") as file:
        data = file.read()
        for text in sys.argv[2:]:
            if (at := data.find(text.encode())) >= 0:
                file.seek(at)
                file.write(b"\x55" * 8)
                left.discard(text)
sys.exit(bool(left))
PYTHON
}
lose_record() { # APPENDED: so large a record has a file of its own in the data directory
    start_mount near --seed "$(host 1)"
    head -c 100000 /dev/urandom | tee original >near/docs/record
    [ -z "$1" ] || echo "$1" | tee -a original >>near/docs/record
    both_say ""
    echo more >>near/docs/record
    python3 -c 'import os; os.setxattr("near/docs/record", "user.mark", b"mark of the record, " * 3000)' || die "setxattr"
    sync near/docs/record
    umount near
    restart damage_value "mark of the record, "
    says 1 "record" near backup full.tar docs
    wait_for 60 lists_loss 1 '^    docs/record$' || die "the loss is not recorded"
}

mkdir chain
for name in deleted forgotten intact; do near put "docs/$name" "$name"; done

# ---- a small file, which is its own record. The corrupt table ends in a salvage sooner or later.
if [ "${1:-}" = small ]; then
    head -c 20000 /dev/urandom | tee original | near put docs/small
    both_say ""
    near put docs/small "text of the small file $(head -c 20000 /dev/urandom | base64)"
    restart true # moves the log into tables
    restart damage_database sst "text of the small file"
    near repair >/dev/null 2>&1
    wait_for 60 lists_loss 1 '^    docs/small$' || die "the loss of the small file is not recorded"
    acknowledge_losses 1
    both_say "small: l"
    both_have "deleted forgotten intact small"
    for copy in docs restored; do cmp "far/$copy/small" original || fail "$copy has another version"; done
    exit 0
fi

# ---- a record. Its name has the attributes of the first version, so the second file looks unchanged.
for appended in text ""; do
    lose_record "$appended"
    [ -z "$appended" ] || says 1 "acknowledge its loss" mirror
    [ -z "$appended" ] || says 1 "could not be read" backup
    wait_for 30 is_well_once_acknowledged 1 || fail "status says: $(near status 2>&1)"
    says 0 "${appended:+record: lost on the source}" mirror
    says 0 "record: left out" backup
    both_have "deleted forgotten intact record"
    for copy in docs restored; do cmp "far/$copy/record" original || fail "$copy has another version"; done
    near rm docs/record
    both_say ""
done
[ ! -e far/docs/record ] || fail "the mirror keeps a lost file that was deleted"

# ---- a name and a new version, in a loss without paths
rm -r chain/* index
near put docs/older "first version"
restart true
near put docs/dir/name "text of the name $(head -c 3000 /dev/urandom | base64)"
near put docs/older "second version $(head -c 3000 /dev/urandom | base64)"
both_say ""
near snapshot before >/dev/null
restart damage_database log "text of the name" "second version"
near get docs/dir/name >/dev/null 2>&1 && die "the salvage has lost nothing"
near rm docs/deleted
near rm docs/forgotten
near history --forget docs/forgotten >/dev/null 2>&1
says 1 "names no files" mirror
acknowledge_losses 1
for _ in 1 2; do both_say "dir/name: "; done
[ "$(far ls docs | xargs)" = "dir/ intact older" ] || fail "the mirror has $(far ls docs | xargs)"
far get docs/older | grep -q "second version" || fail "the mirror has given up the newer version"
tar -xOf "chain/$archives.tar" .toystore/lost | grep -qz '^dir/name$' || fail "the archive does not name the lost file"

# ---- later deletions need no snapshot, and a name that is used again is an ordinary one
for name in dir/name forgotten; do near put "docs/$name" again; done
both_say ""
both_have "dir/name forgotten intact older"
for name in dir/name forgotten intact; do near rm "docs/$name"; done
both_say ""
both_have "older"
