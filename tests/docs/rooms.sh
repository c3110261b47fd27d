#!/bin/sh
# rooms.sh TOP LIBRARY...: checks the order of all modules. From the bottom up, it is that of the tables "Layers" and
# "Core modules" in node/README.md, and then "Modules" in fs/README.md. Every source belongs to a module, and none
# includes a header of a higher module. No object of a LIBRARY calls one. The mirror does not use backup, below it.
set -eu
top=$1
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
nm -A "$@" >"$work/symbols"
cd "$top"

modules() { # README HEADING PREFIX
    # shellcheck disable=SC2016
    sed -n "/^#* $2\$/,/^#/p" "$1" | sed -n 's/^| `\([a-z0-9_/]*[a-z0-9_]\)\/*` |.*/\1/p' | sed "s|^|$3/|"
}
{
    for layer in $(modules node/README.md Layers node); do
        # The files directly in node/core connect its modules.
        [ "$layer" != node/core ] || modules node/README.md 'Core modules' node/core
        echo "$layer"
    done
    modules fs/README.md Modules fs
} >"$work/order"
find node fs -name '*.[ch]' -o -name '*.def' >"$work/sources"
xargs grep -Ho '^#include "[^"]*"' <"$work/sources" | sed 's/:#include "/ /; s/"$//' >"$work/includes"

awk '
    function fail(text) { if (!said[text]++) print text; bad = 1 }
    function module_of(path,    part, count) {
        count = split(path, part, "/")
        return part[1] "/" part[2] (part[2] == "core" && count > 3 ? "/" part[3] : "")
    }
    function check(from, to,    user, used) {
        user = module_of(from); used = module_of(to)
        if (user in level && used in level && level[used] > level[user])
            fail(from " uses " to ", of a higher module")
        if (user == "fs/mirror" && used == "fs/backup")
            fail(from " uses " to ": put what both need into a lower module")
    }
    FILENAME ~ /order$/ { level[$1] = FNR; next }
    FILENAME ~ /sources$/ {
        is_source[$1]; has_sources[module_of($1)]
        if (!(module_of($1) in level)) fail($1 " is in no module that a README names")
        flat = $1; gsub("/", "_", flat); source_of[flat ".o"] = $1
        next
    }
    FILENAME ~ /includes$/ {
        folder = $1; sub("[^/]*$", "", folder)
        if ($2 ~ /\.\.\//) fail($1 " includes " $2 ": name the header by its module")
        else if ((folder $2) in is_source) check($1, folder $2)
        else if (("node/" $2) in is_source) check($1, "node/" $2)
        else if (("fs/" $2) in is_source) check($1, "fs/" $2)
        else if ($2 in is_source) check($1, $2)
        next
    }
    # The build names an object FOLDER/LIBRARY.p/FILE.o, with underscores for the slashes in FILE.
    NF > 1 && $(NF - 1) ~ /^[TDBRU]$/ && match($1, "(node|fs)(/[a-z0-9_]+)*/lib[a-z0-9_]+\\.a\\.p/[^:]*") {
        object = substr($1, RSTART, RLENGTH); sub("lib[a-z0-9_]+\\.a\\.p/", "", object); gsub("/", "_", object)
        while (!(object in source_of) && sub("^[^_]*_", "", object))
            continue
        if (!(object in source_of)) next
        if ($(NF - 1) == "U") needs[source_of[object] " " $NF]
        else home[$NF] = source_of[object]
    }
    END {
        for (module in level)
            if (!(module in has_sources)) fail("a README names " module ", which has no sources")
        for (need in needs) {
            split(need, word, " ")
            if (word[2] in home) { check(word[1], home[word[2]]); calls++ }
        }
        if (!calls) fail("no call could be read from the libraries")
        exit bad
    }' "$work/order" "$work/sources" "$work/includes" "$work/symbols"
