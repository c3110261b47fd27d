#!/bin/sh
# mentions.sh TOP: a source file that a comment or a README names is there.
set -eu
cd "$1"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
find fs node tests include man -type f | grep -v '/build[^/]*/' >"$work/files"
# Generated files, and headers of libraries.
cat >>"$work/files" <<EOF
page.c
release.c
jansson.h
EOF
{
    grep -rhoHE --include='*.[ch]' --include='*.def' '^( ?\*|/\*|.*/\*).*' fs node tests include
    grep -rHE '`' README.md fs/*.md node/*.md node/protocol/*.md tests/README.md \
        tests/bench/README.md tests/system/upgrade/differences.md man/*.md
} | grep -oE '^[^:]*:|[a-z][a-z0-9_./]*\.(c|h|def|sh|py)\b' | awk '/:$/ { from = $0; next } { print $0, from }' |
    sort -u >"$work/named"
awk 'NR == FNR { path = $1; do { known[path] = 1 } while (sub(/^[^\/]*\//, "", path)); next }
     !($1 in known) && $1 !~ /^(linux|netinet|sys)\// { print $2, "names", $1 ", which is not there"; bad = 1 }
     END { exit bad }' "$work/files" "$work/named"
