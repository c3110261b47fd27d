#!/usr/bin/env bash
# On a terminal, the last progress line of backup, restore and mirror has true figures.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
cli="toystore --node $(host 1)"
mkdir -p "$work/old/a" "$work/old/b"
head -c 2M /dev/urandom >"$work/old/a/big"
ln "$work/old/a/big" "$work/old/a/link"
truncate -s 1G "$work/old/a/sparse"
echo text >"$work/old/b/one"

ends_with() { # LINE COMMAND
    local line
    script -qec "$2" /dev/null </dev/null >"$work/screen" || fail "$2: $(cat "$work/screen")"
    line=$(tr '\r' '\n' <"$work/screen" | sed 's/\x1b\[K//' | grep "^${1%% *} " | tail -n 1)
    [ "$line" = "$1" ] || fail "$2 ends with '$line', not with '$1'"
}

full='[##############################]'
ends_with "restored 4 files, 2.0 MiB" "tar -C $work/old --sparse -cf - . | $cli restore - p"
ends_with "written $full 4 files, 2.0 MiB of 2.0 MiB" "$cli backup $work/b.tar p"
ends_with "restored $full 4 files, 2.0 MiB of 2.0 MiB" "$cli restore $work/b.tar all"
ends_with "restored 1 file, 5 B" "$cli restore $work/b.tar --only b/one found"
ends_with "sent $full 3 files, 2.0 MiB of 2.0 MiB" "$cli mirror p --state $work/state -- $cli receive copy"
