#!/usr/bin/env bash
# rm -r and cp -r act on the directories that they have checked, whatever gets those names meanwhile.
# shellcheck source=tests/system/trees/lib.sh
. "$(dirname "$0")/lib.sh"
start_cluster 1 --partitions 16
start_mount m --seed "$(host 1)"
m=$work/m
fill() { mkdir -p "$m/$1" && echo "$2" >"$m/$1/file"; }
rotate() { echo "mv $m/$1 $m/$1.old && mkdir -p $m/$2 && echo new >$m/$2/file"; } # MOVED RECREATED

# Each point is a request of the command: before its snapshot, after it, and just before the move.
round=0
for point in .toystore/config/history '.toystore/config/history out*' '*/trash'; do
    read -ra patterns <<<"$point"
    name=out$((++round))
    fill $name old
    hook "$(rotate $name $name)" "${patterns[@]}"
    says 1 "renamed or replaced" --node "$relay" rm -r $name
    prints new get $name/file
    prints old get $name.old/file
done

fill parent/out old
hook "$(rotate parent parent/out)" .toystore/config/history
says 1 "renamed or replaced" --node "$relay" rm -r parent/out
prints new get parent/out/file
prints old get parent.old/out/file

echo old >"$m/single"
hook "mv $m/single $m/single.old && echo new >$m/single" .toystore/config/history
says 1 "renamed or replaced" --node "$relay" rm -r single
prints new get single
says 0 "removed" rm -r single

# ---- copies ----
fill source old
hook "$(rotate source source)" .toystore/config/history
says 1 "renamed or replaced" --node "$relay" cp -r source copy
[ ! -e "$m/copy" ] || fail "another directory was copied"

fill place old
hook "$(rotate place place)" .toystore/config/history
says 0 "" --node "$relay" cp -r source place/copy
[[ -e $m/place.old/copy/file && ! -e $m/place/copy ]] || fail "the copy is in another directory"

fill doomed old
hook "toystore --node $(host 1) rm -r --no-wait doomed" '*/copy' '*/copy' '*/file'
says 1 "removed" --node "$relay" cp -r source doomed/copy

# Without snapshots, a file that renames hide from the walk fails the copy.
says 0 "" config history off
mkdir -p "$m"/live/{a,z}
echo precious >"$m/live/z/precious"
hook "mv $m/live/z/precious $m/live/" '*/trash' '*/precious'
says 1 "precious: was renamed" --node "$relay" cp -r live lacking
[ ! -e "$m/lacking" ] || fail "an incomplete copy was published"
says 0 "" cp -r live live/a/inside
prints "a/ precious z/" ls live/a/inside
ends_clean "in the end"
