#!/usr/bin/env bash
# After a failed change, the mount that made it reads what was stored. See failed_changes.py.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 1
start_mount a --seed "$(host 1)"
mkdir "$work/a/limited"
head -c 24M /dev/urandom >"$work/a/source"
for name in copied written mapped; do
    head -c 2M /dev/urandom >"$work/a/limited/$name"
    truncate -s 24M "$work/a/limited/$name"
done
ts 1 quota limited 10M >/dev/null || die "no quota"
start_mount b --seed "$(host 1)" # reads the quotas before its first write
python3 -B "$(dirname "$0")/failed_changes.py" "$work/b" "$(host 1):3001" || fail "failed_changes.py"
