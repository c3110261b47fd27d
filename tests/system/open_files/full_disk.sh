#!/usr/bin/env bash
# On a full disk, a mount can announce its open files, and deletions free exactly the others.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
mkdir "$work/d1"
mount -t tmpfs -o size=300m tmpfs "$work/d1" || die "no tmpfs"
start_store 1 "${production_probes[@]}"
make_files "$a"/{mount,command,tree/tree}.{read,map,unopened} "$a/later"
fill() { fallocate -l "$(($(df --output=avail -B1M "$work/d1" | tail -n 1) - 8))M" "$work/d1/filler.$1"; }
refuses() { ! head -c 1M /dev/urandom | ts 1 put more; }
fill 1
wait_for 30 grep -q "is full" "$work/n1.log" && refuses || die "the disk is not full"

hold files "$b"/{mount,command,tree/tree}.{read,map}
rm "$a"/mount.* || fail "rm fails"
for name in command.{read,map,unopened}; do ts 1 rm "$name" || fail "toystore rm fails"; done
ts 1 rm -r tree 2>>"$work/commands.log" || fail "toystore rm -r fails"
await_chunks $((7 * file_chunks))
fill 2
ts 1 rm later || fail "toystore rm fails"
await_chunks $((6 * file_chunks))
holders verify files
release files
await_chunks 0
