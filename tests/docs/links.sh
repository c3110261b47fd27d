#!/usr/bin/env bash
# links.sh SOURCE: the files, directories and headings that the Markdown pages name or link to exist, and so
# do the files and headings in node/protocol/ that the sources cite. node/PROTOCOL.md lists every file of that
# directory, and the trace at its top matches a story.
set -u
cd "$1" || exit 1
failures=0
fail() {
    echo "$*"
    failures=$((failures + 1))
}

# anchors PAGE: prints the anchor that GitHub gives to each heading of PAGE.
anchors() { sed -n 's/^##* //p' "$1" | tr 'A-Z ' 'a-z-' | tr -cd 'a-z0-9_\n-'; }

# search GREP_ARGUMENTS: prints FILE:LINE:MATCH for the tracked text files. A source archive has no git index.
search() {
    if [ -e .git ]; then
        git ls-files -z
    else
        find README.md fs node tests include man -type f -print0
    fi | xargs -0 grep -sIHnE "$@" --
}

for page in README.md node/*.md node/protocol/*.md fs/*.md tests/README.md \
    tests/bench/README.md tests/system/upgrade/differences.md man/*.md; do
    here=$(dirname "$page")
    while IFS='#' read -r target anchor; do
        [ -n "$target" ] && target=$here/$target || target=$page
        anchors "$target" | grep -qFx -- "$anchor" ||
            fail "$page links to the heading #$anchor, which $target does not have"
    done < <(grep -oE '\]\([^)#: ]*#[^)]*\)' "$page" | sed 's/^](\(.*\))$/\1/')
    while read -r name; do
        [ -e "$here/$name" ] || fail "$page links to $name, which is not there"
    done < <(grep -oE '\]\([^)#: ]+\)' "$page" | sed 's/^](\(.*\))$/\1/' | sort -u)
    # The topic files name sources relative to node/, as PROTOCOL.md does.
    # shellcheck disable=SC2016 # the backticks are Markdown
    while read -r name; do
        [ -e "${here%/protocol}/$name" ] || [ -e "$name" ] || fail "$page names $name, which is not there"
    done < <(grep -oE '`(\./)?(fs|node|tests|include|man|core|wire|io|base)/[A-Za-z0-9_./-]*`' "$page" |
        tr -d '`' | sort -u)
done

declare -A headings
for topic in node/protocol/*.md; do
    topic=${topic#node/}
    grep -q "^| \[[^]]*\]($topic) |" <(sed -n '/^## Topics$/,$p' node/PROTOCOL.md) ||
        fail "the table of topics in node/PROTOCOL.md does not list $topic"
    for anchor in $(anchors "node/$topic"); do
        [ -z "${headings[$topic#$anchor]:-}" ] || fail "node/$topic has two headings with the anchor #$anchor"
        headings[$topic#$anchor]=1
    done
done

while IFS=: read -r file line citation; do
    topic=${citation%#*}
    if [ ! -e "node/$topic" ]; then
        fail "$file:$line cites $citation, but there is no node/$topic"
    elif [ "$citation" != "$topic" ]; then
        [ -n "${headings[$citation]:-}" ] || fail "$file:$line cites $citation, but node/$topic has no such heading"
    elif [[ $file == *.[ch] || $file == *.def ]]; then
        fail "$file:$line cites $topic without a heading; write $topic#HEADING"
    fi
done < <(search -o '\bprotocol/[a-z0-9_-]+\.md(#[A-Za-z0-9_-]*)?')

# The protocol has no numbered sections. In a wrapped comment, the number may begin the next line.
while IFS=: read -r file line text; do
    [[ $text == *[0-9] ]] || sed -n "$((line + 1))p" "$file" | grep -qE '^[ */#]*[0-9]' || continue
    fail "$file:$line cites PROTOCOL by a section number; write protocol/FILE.md#HEADING"
done < <(search -o '(^|[^-_A-Z])PROTOCOL( [0-9]+|$)')

said=$(awk '/^```/ {code++} code == 1 && !/^```/ {print substr($0, 1, 39)}' node/PROTOCOL.md |
    sed 's/ *$//')
[ -n "$said" ] || fail "node/PROTOCOL.md begins with no put"
while IFS= read -r line; do
    grep -qFx -- "$line" tests/stories/golden/put_led.txt ||
        fail "node/PROTOCOL.md has nodes say what they do not: $line"
done <<<"$said"
[ $failures = 0 ]
