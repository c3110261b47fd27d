#!/usr/bin/env bash
# Names stay text, and lost output is an error, in every command; see odd_names.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
program=$system_tests/cli/odd_names.py
cd "$work" || die "no directory"
mkdir $'disk\e[1m\xe9'
start_cluster 1 --disk "$work/"$'disk\e[1m\xe9' --http "$(host 1):8080"
start_mount $'m\e[2J\xe9' --seed "$(host 1)" --rpc-port 3101
python3 -B "$program" "$(host 1)" $'m\e[2J\xe9' $'disk\e[1m\xe9' || fail "odd_names.py"
wait_for 30 umount $'m\e[2J\xe9' || fail "the mount is busy"
