#!/usr/bin/env bash
# The kernel forgets pages of a file all the time, while it is read, written and mapped.
. "$(dirname "$0")/../lib.sh"
mkdir "$work/m"
"$DROP_PAGES" "$work/m" || fail "readers and writers suffer from it"
