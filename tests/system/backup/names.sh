#!/usr/bin/env bash
# No file name forges a line in the messages of backup, restore and undelete, and a suggested command works.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1 --partitions 16
cd "$work" || die "no scratch directory"
name=$'it\'s "a"\nforged \e[2J\xff'
says() { # WORDS ARGUMENT...
    ts 1 "${@:2}" 2>said | cat >out
    grep -qa -- "$1" said || fail "$2 does not say '$1': $(cat -v said)"
    ! LC_ALL=C grep -qaP '^forged|\e|\xff' said || fail "$2 prints a raw name: $(cat -v said)"
}
mkdir "$name"
ts 1 put "$name/$name" x || die "put"

says "confirm" backup --live - "$name" --index "$name/index"
mv out "$name/1.tar"
eval "ts 1 $(sed -n 's/.*: toystore //p' said)" || fail "the suggested command fails: $(cat -v said)"
ts 1 snapshot before >/dev/null && ts 1 rm "$name/$name"
says "confirm" backup --live - "$name" --index "$name/index"
says "never confirmed" backup --live "$name/2.tar" "$name" --index "$name/index"
says "not replaced" backup --live "$name/1.tar" "$name" --index "$name/index"
says "is the index of backups" backup --live 3.tar --index "$name/index"
says "cannot write the index" backup --live 3.tar --index "$name/missing/index"
says "No such file" backup --live "$name/missing/3.tar"
says "which deletes it" restore "$name" copy --only "$name"
says "none of the archives" restore "$name" copy --only "$name/$name"
says "give a path" restore "$name" copy --only "../$name"
says "comes back" undelete "$name/$name"
says "it is there" undelete "$name/$name"
truncate -s 2000 "$name/1.tar"
says "were not restored" restore "$name" copy
rm "$name/1.tar"
says "full backup" restore --check "$name"
