#!/usr/bin/env bash
# How the command line selects a snapshot: by name, time, age or a path below .toystore/at.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"
cd "$work" || exit
export TZ=XXX-5 # must not change what a time without a zone means

start_cluster 1
start_mount m --seed "$(host 1)" --rpc-port 3101
node=(--node "$(host 1)")
"$SHORT_MINUTES" "$(host 1)" 2 || die "snapshots cannot be turned on"
has_snapshots() { ts 1 history | grep -q '\..*\.'; }
wait_for 60 has_snapshots || die "no snapshot appears"
ts 1 put docs/a one
ts 1 snapshot first >/dev/null || die "no snapshot"
sleep 1.1 # so that a whole second lies between the two
between=$(date +%s)
ts 1 put docs/a two
ts 1 snapshot second >/dev/null || die "no snapshot"
ts 1 put docs/a three
listed() { ts 1 history | awk -v name="$1" '$2 == name { print $1 }' | grep .; }
wait_for 20 listed second || die "the snapshot is not listed"
first=$(listed first)

# ---- times ----
prints one "${node[@]}" get --at "$first" docs/a
prints two "${node[@]}" get --at "$(listed second)" docs/a
for time in "$(date -u -d "@$between" +%FT%T)" "$(date -u -d "@$between" '+%F %T')" \
    "$(date -d "@$between" -Iseconds)" "$(date -u -d "@$between" +%Y%m%dT%H%M%SZ)" "@$between"; do
    prints one "${node[@]}" get --at "$time" docs/a
    says 0 "as of 20" "${node[@]}" get --at "$time" docs/a
done
says 0 " UTC" "${node[@]}" ls --at 0s docs
[ -z "$(ts 1 get --at "$first" docs/a 2>&1 >/dev/null)" ] || fail "an exact time is commented on"
for time in 2999-01-01T00.00 2999-01-01T00:00; do
    says 1 "no snapshot has exactly this time" "${node[@]}" get --at "$time" docs/a
done
says 0 "as of" "${node[@]}" get --at 2999-01-01T00:00Z docs/a
says 1 "no snapshot is that old" "${node[@]}" get --at 1999-01-01 docs/a
says 1 "no such day" "${node[@]}" get --at 2026-02-30 docs/a
says 1 "no such snapshot" "${node[@]}" get --at third docs/a
says 1 "nope: no such file or directory in the snapshot (--at first)" "${node[@]}" get --at first nope
says 1 "toystore undelete --missing docs" "${node[@]}" undelete docs

# ls -l names the zone on a terminal only.
script -qec "toystore --node $(host 1) ls -l docs" /dev/null | grep -q ':[0-9][0-9] +0500 a' ||
    fail "ls -l names no zone on a terminal"
ts 1 ls -l docs | grep -q ':[0-9][0-9] a$' || fail "piped ls -l: $(ts 1 ls -l docs)"

# ---- paths ----
wait_for 20 test -d m/.toystore/at/second || die "the mount does not show the snapshots"
prints one get ./m/.toystore/at/first/docs/a
prints one "${node[@]}" get ".toystore/at/$first/docs/a"
prints docs/ ls ./m/.toystore/at/first
says 2 "already selects the snapshot first" get --at second ./m/.toystore/at/first/docs/a
says 1 "no such snapshot" get ./m/.toystore/at/third/docs/a
for command in put rm du quota history "restore x.tar"; do
    # shellcheck disable=SC2086
    says 2 "does not work inside a snapshot" $command ./m/.toystore/at/first/docs
done
mkdir bound && mount --bind m/.toystore/at/first/docs bound
prints one get ./bound/a
says 2 "does not work inside a snapshot" rm ./bound/a

for path in /docs/a docs//a /docs ./m/docs/a; do
    toystore "${node[@]}" undelete --at first "$path" 2>/dev/null
    [ $? = 1 ] || fail "undelete $path is not refused"
    prints three "${node[@]}" get docs/a
done
for path in /docs/a ./m/docs/a; do says 0 "3 bytes" "${node[@]}" history "$path"; done
rm -r m/docs
says 0 "" undelete ./m/.toystore/at/second/docs/a
prints two "${node[@]}" get docs/a
exit 0
