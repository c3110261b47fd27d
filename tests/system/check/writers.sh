#!/usr/bin/env bash
# Neither concurrent writers nor the rarer kinds of references cause a finding.
# shellcheck source=/dev/null
. "$(dirname "$0")/common.sh"
: "${work:?}"

start_cluster 3
start_mount m --seed "$(host 1)" -o delegate
m=$work/m
mkdir -p "$m/a/tree" "$m/z" "$m/links"
random_file a/tree/big 3000000
random_file a/moving 100000
random_file open 3000000
cp "$m/a/tree/big" "$m/clone"
for n in {1..120}; do ln "$m/clone" "$m/links/$n"; done
fragment "$m/image" 600
head -c 20000 /dev/urandom >"$m/small"
ts 1 snapshot first >/dev/null || die "no snapshot"
head -c 20000 /dev/urandom | dd of="$m/small" conv=notrunc status=none
dd if=/dev/urandom of="$m/image" bs=1M count=8 conv=notrunc,fsync status=none
ts 1 snapshot second >/dev/null || die "no snapshot"
exec 7<"$m/open" 8>"$m/unfinished"
rm "$m/open"
head -c 3000000 /dev/urandom >&8

# Enough names between the two directories that a rename can pass the check.
python3 -c 'import sys
for n in range(1200): open(f"{sys.argv[1]}/{n}", "w").close()' "$m/z"
churn() {
    until [ -e "$work/stop" ]; do "$@" || fail "the writer $1 has failed"; done
}
rename_both() { mv "$m"/a/{tree,moving} "$m/z/" && mv "$m"/z/{tree,moving} "$m/a/"; }
replace() {
    mkdir -p "$m/new/below" && head -c 1500000 /dev/urandom >"$m/new/below/file" &&
        mv "$m/new/below/file" "$m/replaced" && rm -r "$m/new" && ln "$m/replaced" "$m/link" && rm "$m/link"
}
overwrite() { head -c 1500000 /dev/urandom | ts 2 put overwritten; }
writers=()
for writer in rename_both replace overwrite; do
    churn "$writer" &
    writers+=($!)
done
for n in 1 2 3 1; do
    run_check 0 "$n"
    expect_result '(findings, unreferenced_chunks)' '([], 0)'
done
ts 1 repair >/dev/null || fail "repair fails among writers"
touch "$work/stop"
wait "${writers[@]}"
[ -e "$m/lost+found" ] && fail "repair has taken a renamed file for unreachable"
exec 7<&- 8>&-

check_emptied_store
