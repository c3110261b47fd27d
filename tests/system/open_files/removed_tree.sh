#!/usr/bin/env bash
# Without an undo, toystore rm -r returns when the space is free, and does not wait for an open file.
# shellcheck source=tests/system/open_files/common.sh
. "$(dirname "$0")/common.sh"
start_store 1
mkdir "$a/tree"
make_files "$a/tree/open.read" "$a/tree/closed"
key=$(forge key tree/closed) || die "the file has no chunk"
hold reader "$b/tree/open.read"
ts 1 rm -r tree 2>>"$work/commands.log" || fail "toystore rm -r exits with $?"
forge gone "$key" || fail "toystore rm -r has ended before the space was free"
holders verify reader
release reader
await_chunks 0
