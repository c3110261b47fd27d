#!/bin/sh
# rooms.sh TOP FOLDER README LIBRARY: the rooms in FOLDER stand in the order of the table in README, from the
# ground up: none includes a header of one above it, or calls it. Nor does the mirror use backup, below it.
set -eu
top=$1 folder=$2 readme=$(realpath "$1/$3") library=$(realpath "$4")
cd "$top/$folder"
# What the names of its headers and objects begin with.
prefix=${folder#node}
prefix=${prefix#/}
[ "$prefix" != fs ] || prefix=
# shellcheck disable=SC2016
order=$(sed -n 's/^| `\([a-z0-9/_]*\)` |.*/\1/p' "$readme")
place() { # ROOM: its floor; what stands beside the rooms is above them all
    echo "$order" | grep -nx "$1" | cut -d: -f1 | grep . || echo 99
}
bad=0
for room in */ core/*/; do
    ls "$room"*.c >/dev/null 2>&1 || continue
    [ "$(place "${room%/}")" != 99 ] || { echo "$3 does not name the room $room"; bad=1; }
done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

slash=${prefix:+$prefix/}
grep -rho --include=*.[ch] -H "#include \"$slash[^\"]*\"" . | sed "s|^\./||; s|:#include \"$slash| |; s| fs/| |; s|\"\$||" >"$work/includes"
# Those of other folders that look alike are none of the rooms'.
while read -r from to; do
    [ ! -e "$to" ] || echo "$from $to"
done <"$work/includes" >"$work/arrows"
# Who defines what, and who needs it, from the objects of the library.
nm -A "$library" | sed -n "s|^.*[:/]${prefix:+${prefix}_}\([a-z_]*\)\.c\.o:[0-9a-f]* *\([TDBRU]\) \(.*\)\$|\2 \1 \3|p" >"$work/names"
for file in $(find . -name '*.c' | sed 's|^\./||'); do
    echo "$(echo "${file%.c}" | tr / _) $file"
done >"$work/files"
awk 'NR == FNR { file[$1] = $2; next }
     $1 != "U" { home[$3] = file[$2] }
     { kind[FNR] = $1; from[FNR] = file[$2]; name[FNR] = $3; n = FNR }
     END { for (i = 1; i <= n; i++)
               if (kind[i] == "U" && name[i] in home) print from[i], home[name[i]] }' \
    "$work/files" "$work/names" | sort -u >"$work/calls"
[ -s "$work/calls" ] || { echo "nothing could be read from $library"; bad=1; }
for room in $order; do echo "$room $(place "$room")"; done >"$work/floors"
cat "$work/arrows" "$work/calls" | awk '
    NR == FNR { level[$1] = $2; next }
    function floor_of(path) { split(path, part, "/"); return path !~ "/" ? 99 : part[1] in level ? level[part[1]] : level[part[1] "/" part[2]] }
    floor_of($2) > floor_of($1) { print $1 " uses " $2 ", of a room above it"; bad = 1 }
    $1 ~ "^mirror/" && $2 ~ "^backup/" { print $1 " uses " $2 ": put what both need into a lower module"; bad = 1 }
    END { exit bad }' "$work/floors" - || bad=1
exit $bad
