#!/usr/bin/env bash
# No backup continues the chain of another cluster, and the nightly job deletes a week only after it has verified later ones.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
nightly=$(realpath "$(dirname "$0")/../../../fs/service/backup")
start_cluster 1 --partitions 16
start_node 2 --seed "$(host 2)" --partitions 16
wait_for 20 settled 2 1 || die "the second cluster does not come up"
cd "$work" || die "no scratch directory"
exits() { # STATUS WORDS COMMAND...
    "${@:3}" >printed 2>said
    [ $? = "$1" ] || fail "${*:3}: the status is not $1: $(cat said)"
    [ -z "$2" ] || grep -q -e "$2" said || fail "${*:3}: says: $(cat said)"
}
refused() { # WORDS CHAIN [DIR]
    rm -rf before && cp -r "$2" before
    exits 1 "$1" ts 2 backup --live "$2/9.tar" "${@:3}" --index "$2/index"
    exits 1 "$1" ts 2 backup --check "$2/index"
    diff -r before "$2" || fail "a refused backup has changed $2"
}
drop_cluster() { sed -z -i 's/ cluster=[0-9a-f]*//' "$@"; } # as an earlier release does

mkdir whole part piped empty
exits 0 "" ts 1 backup --live empty/1.tar --index empty/index
put_keys 1 photos 3
exits 0 "" ts 1 backup --live whole/1.tar --index whole/index
exits 0 "" ts 1 backup --live part/1.tar photos --index part/index
ts 1 backup --live - --index piped/index 2>/dev/null | cat >piped/1.tar
for chain in whole piped empty; do refused "is the index of another cluster" $chain; done
exits 0 "" ts 1 backup --check whole/index
ts 1 status --json | grep -q "\"cluster\": *\"$(cat printed)\"" || fail "--check prints $(cat printed)"
exits 2 "only the INDEX" ts 1 backup --check --confirm whole/index

# ---- an index without a name: in an empty cluster, and in one that has a part of the files again
drop_cluster {whole,part,empty}/index piped/index.pending
for stage in empty restored; do
    [ $stage = empty ] || exits 0 "" ts 2 restore whole --only photos/0
    refused "names no cluster" whole
    refused "names no cluster" piped
    refused "names no cluster" part photos
done
exits 0 "" ts 2 backup --live empty/2.tar --index empty/index
for n in 0 1 2; do ts 1 rm "photos/$n" || fail "rm"; done
exits 0 "" ts 1 backup --live part/2.tar photos --index part/index
refused "is the index of another cluster" part photos
exits 0 "" ts 1 restore part emptied
[ -z "$(ts 1 ls emptied)" ] || fail "the deletions of the index's own cluster are not recorded"

# ---- the nightly job
mkdir bin
# shellcheck disable=SC2016 # for these scripts to expand
{
    printf '#!/bin/sh\nexec %s --node "$NODE" "$@"\n' "$(command -v toystore)" >bin/toystore
    printf '#!/bin/sh\nexec %s -d "$NOW" "$@"\n' "$(command -v date)" >bin/date
}
chmod +x bin/*
night() { NODE=$(host "$1") NOW=2030-01-$2 PATH=$work/bin:$PATH sh "$nightly" "$work/nights"; }
weeks_are() { [ "$(cd nights && echo * | sed -E 's/(broken|cluster)\.[[:alnum:]]*/\1/g')" = "$1" ] || fail "the weeks are $(echo nights/*)"; }
zero_head() { dd if=/dev/zero of="$1" bs=4096 count=1 conv=notrunc status=none; }
forget_cluster() { rm nights/.cluster && drop_cluster nights/*/index; }
exits 0 "" night 1 01
exits 0 "" night 1 07
zero_head nights/2030-W02/*.tar
exits 0 "zeroed" night 1 14
weeks_are "2030-W01 2030-W02 2030-W03"
zero_head nights/2030-W03/*.tar
exits 1 "the chain is broken" night 1 15
weeks_are "2030-W01 2030-W02 2030-W03 2030-W03.broken"
rm -r nights/*.broken.*
forget_cluster
exits 0 "" night 1 21
weeks_are "2030-W03 2030-W04"
forget_cluster
exits 0 "this is another cluster" night 2 28
weeks_are "2030-W05 former-cluster"
