#!/usr/bin/env bash
# After a loss that names no files, no mirror run, incremental backup or nightly job removes their copies.
# A receiver that loses files gets them again, and can still be promoted.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
# shellcheck source=tests/system/disk/bodies.sh
. "$(dirname "$0")/../disk/bodies.sh"
nightly=$(realpath "$(dirname "$0")/../../../fs/service/backup")
start_node 1 --partitions 16
start_site 2 far
umount "$work/far" # the node is restarted below
wait_for 60 has_snapshots near || die "near takes no snapshots"
cd "$work" || die "no scratch directory"
receiver=(toystore --node "$(host 2)" receive docs)
mirror() { near mirror docs --state state -- "$@" "${receiver[@]}"; } # [WRAPPER...]
is_mirrored() { [ "$(far ls docs | xargs)" = "$1" ] || fail "the mirror has $(far ls docs | xargs)"; }

# ---- a loss with a path outside of the mirrored directory stops no run
head -c 200000 /dev/urandom | near put corrupt || die "put"
near snapshot durable >/dev/null || die "snapshot"
damage_body "$(bodies "$work/d1" | head -n 1)"
near repair >/dev/null 2>&1
wait_for 60 lists_loss 1 '^    corrupt$' || die "the corrupt file is not recorded"
says 3 "no node can read a chunk" near get corrupt
[ "$(grep -o "see toystore status" out | wc -l)" = 1 ] || fail "get says: $(cat out)"
near rm corrupt
near snapshot --release durable

# ---- the receiver loses files
mkdir originals
copy() { near mirror copies --state copies.state -- toystore --node "$(host 2)" receive copies "$@"; }
has_copy() { far get "copies/$1" | cmp - "originals/$1" || fail "the receiver lacks $1"; }
has_said() { grep -qF -- "$1" out || fail "\"$1\" is not in: $(cat out)"; }
corrupt_copy() { # NAME: every copy that the receiver has stored so far
    local files=("$work"/d2/packs/*)
    [[ $1 != small* ]] || files=("$work"/d2/db/*.sst)
    python3 - "originals/$1" "${files[@]}" <<'PYTHON' || die "the receiver has not stored $1"
import mmap, os, sys
sample, found = open(sys.argv[1], "rb").read()[5000:5032], False
for path in filter(os.path.getsize, sys.argv[2:]):
    with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as pack:
        while (at := pack.find(sample)) >= 0:
            pack[at : at + 8], found = b"damaged!", True
sys.exit(not found)
PYTHON
}
start_far() {
    toystored --data "$work/d2" --host "$(host 2)" --name far --probe-interval 200 >>n2.log 2>&1 &
    pid_of[2]=$!
    wait_for 60 settled 2 1 || die "far does not come back"
}
lose() { # NAME...: a small one comes first
    local name
    if [[ $1 == small* ]]; then # it is in the database, whose log goes to tables at a start
        stop_node 2
        start_far
        stop_node 2
    fi
    for name; do corrupt_copy "$name"; done
    [[ $1 != small* ]] || start_far
    far repair >/dev/null 2>&1
    for name; do wait_for 60 lists_loss 2 "^    copies/$name\$" || die "the loss of $name is not recorded"; done
}
for name in listed:200000 acknowledged:200000 deleted:200000 restored:200000 basis:3000000 \
    gone:200000 kept:200000 left:200000 small{1..4}:20000; do
    head -c "${name#*:}" /dev/urandom | tee "originals/${name%:*}" | near put "copies/${name%:*}"
done
says 0 "" copy
lose listed
says 0 "copies/listed: lost on the receiver" copy
! grep "reading all files" out || fail "a loss with a path makes the receiver read everything"
has_copy listed
lose small2 acknowledged
acknowledge_losses 2
says 0 "copies/acknowledged: lost on the receiver" copy
has_copy acknowledged
has_copy small2

lose deleted restored
far rm copies/deleted
far put copies/restored <originals/restored
says 1 "--discard-changes" copy
says 0 "copies/deleted: lost on the receiver" copy --discard-changes
has_copy deleted
has_copy restored

# No repair has found this loss when the changed file is to share its data.
corrupt_copy basis
echo more >>originals/basis
near put copies/basis <originals/basis
copy >out 2>&1
has_said "copies/basis: lost on the receiver"
says 0 "" copy
has_copy basis

lose small3 small4 gone kept left
far rm copies/gone
for name in kept small4; do far put "copies/$name" <"originals/$name"; done
says 0 "is now the source" far receive copies --promote --discard-changes
for name in gone left small3; do has_said "copies/$name: lost on the receiver, and missing"; done
has_said "copies/kept: the last cut's version is lost"
for name in kept small4 listed basis; do has_copy "$name"; done
says 1 "names no files" far mirror copies --state back -- toystore --node "$(host 1)" receive copies --demote
near get copies/gone | cmp -s - originals/gone || fail "the former source has lost the only copy"
acknowledge_losses 2
near snapshot --release "$(near history | grep -o 'mirror-copies-[^ ]*')"

# ---- the copies that a loss without paths must leave alone
mkdir chain bin
for name in kept lost; do
    near put "docs/$name" "$name"
    says 0 "" mirror
    says 0 "" near backup "chain/$name.tar" docs --index index
done
# shellcheck disable=SC2016 # for these scripts to expand
{
    printf '#!/bin/sh\n[ "$1" != "$FAILING" ] || exit 3\nexec %s --node %s "$@"\n' \
        "$(command -v toystore)" "$(host 1)" >bin/toystore
    printf '#!/bin/sh\nexec %s -d "$NOW" "$@"\n' "$(command -v date)" >bin/date
}
chmod +x bin/*
night() { NOW=2030-01-$1 FAILING=${2:-} PATH=$work/bin:$PATH sh "$nightly" "$work/nights"; }
weeks_are() { [ "$(cd nights && echo *)" = "$1" ] || fail "the weeks are $(echo nights/*)"; }
says 1 "no old backup is deleted" night 01
acknowledge_losses 1
says 0 "" night 01
says 0 "" night 07
says 3 "cannot read the record of losses" night 14 losses
weeks_are "2030-W01 2030-W02 2030-W03"

# ---- a run and a backup begin; no command can tell the removed file from a lost one
start_node 3
start_node 4
wait_for 60 settled 1 3 || die "the nodes do not join"
near rm docs/lost
head -c 300000 /dev/urandom | near put docs/large
mkfifo pipe started go
cp index piped
toystore --node "$(host 1)" backup - docs --index piped >pipe 2>backup.said &
backup=$!
exec 7<pipe
head -c 1 <&7 >/dev/null
# shellcheck disable=SC2016 # the inner shell expands it
mirror sh -c ': <started; : <go; exec "$@"' - 2>mirror.said &
run=$!
: >started

# ---- the record cannot be read
kill_node 3
kill_node 4
is_alone() { near status 2>&1 | grep "1 of 3 nodes"; }
wait_for 60 is_alone || die "the nodes are not missed"
says 3 "cannot read the record of losses" near backup chain/new.tar docs --index index

# ---- the loss is accepted
skip_final_check "two of three nodes are removed with their data"
for name in n3 n4; do says 0 "" near remove "$name" --force --accept-loss --no-wait; done
lists_both() { [ "$(near losses | grep -c " accepted: ")" = 2 ]; }
wait_for 60 lists_both || die "the accepted losses are not recorded"
: >go
cat <&7 >/dev/null
wait "$backup" && fail "a backup succeeds although a loss has happened since it began"
wait "$run" && fail "a run succeeds although a loss has happened since it began"
for said in {backup,mirror}.said; do grep -q "names no files" "$said" || fail "$said: $(cat "$said")"; done
! near history | grep '\.sending' || fail "the next run would send the refused cut"
cp index index.before
says 1 "restore the missing files from the mirror first" mirror
is_mirrored "kept lost"
says 1 "toystore losses --acknowledge" near backup chain/new.tar docs --index index
{ cmp index index.before && [ ! -e chain/new.tar ]; } || fail "a refused backup has continued the chain"
says 1 "names no files" night 15
says 1 "no old backup is deleted" night 21
weeks_are "2030-W01 2030-W02 2030-W03 2030-W04"
says 0 "" near restore --check nights/2030-W04

# ---- the remedy
far backup - docs | near restore - found || fail "the mirror is not copied back"
near get found/lost | near put docs/lost
near rm docs/large
acknowledge_losses 1
says 0 "" mirror
is_mirrored "kept lost"
says 0 "" night 22
weeks_are "2030-W03 2030-W04"
