#!/usr/bin/env bash
# The command line without a mount: what exit statuses and messages say of keys that are not there, and
# of directories.
. "$(dirname "$0")/../lib.sh"
start_cluster 3

exits() { # STATUS COMMAND...: at node 2
    local wanted=$1 status
    shift
    ts 2 "$@" >"$work/out" 2>"$work/err"
    status=$?
    [ "$status" = "$wanted" ] || fail "$*: status $status instead of $wanted: $(cat "$work/out" "$work/err")"
}

# ---- stat ----
ts 1 put a/key value || fail "put: status $?"
exits 0 stat a/key
exits 0 stat a/key --json
exits 0 stat a
exits 0 stat ""
exits 1 stat a/missing
exits 1 stat a/missing --json
grep -q '"found": false' "$work/out" || fail "stat --json of a missing key prints no report: $(cat "$work/out")"

# ---- rm of a directory ----
exits 1 rm a
grep -q 'not empty' "$work/err" || fail "rm of a directory with an entry says: $(cat "$work/err")"
[ "$(ts 1 get a/key)" = value ] || fail "a refused rm has removed something"
exits 0 rm a/key
exits 1 stat a/key
exits 0 rm a
exits 1 rm a
exits 1 ls a
exits 0 put a/again value
[ "$(ts 1 get a/again)" = value ] || fail "a file in a directory that was removed, and made again"
exits 1 rm ""

# A directory that a mount has renamed, and one in it.
start_mount m --seed "$(host 1)"
mkdir -p "$work/m/old/inside" && mv "$work/m/old" "$work/m/new" || fail "mkdir and mv: status $?"
exits 1 rm new
exits 0 rm new/inside
exits 0 rm new
gone() { ! [ -e "$work/m/new" ]; }
wait_for 10 gone || fail "the mount shows a directory that was removed"

# ---- ls ----
head -c 300000 /dev/zero | ts 1 put list/big || fail "put of a large file"
for name in zeta Alpha beta; do ts 1 put list/$name 12345 || fail "put list/$name"; done
mkdir "$work/m/list/inside" && ln -s some/where "$work/m/list/link" || fail "mkdir and ln: status $?"
chmod 4750 "$work/m/list/beta" && touch -d '2024-02-03 04:05' "$work/m/list/beta"
exits 0 ls list
[ "$(xargs <"$work/out")" = "Alpha beta big inside/ link zeta" ] || fail "ls is not sorted: $(cat "$work/out")"
exits 0 ls -l list
grep -qE '^-rwsr-x--- [^ ]+ [^ ]+ +5 2024-02-03 04:05 beta$' "$work/out" &&
    grep -qE '^-rw-r--r-- [^ ]+ [^ ]+ 300000 .* big$' "$work/out" &&
    grep -qE '^lrwxrwxrwx .* link -> some/where$' "$work/out" &&
    grep -qE '^drwxr-xr-x .* inside/$' "$work/out" || fail "ls -l: $(cat "$work/out")"
exits 2 ls -l --json list
exits 2 get -l list/big

# ---- no --node: this machine's service, wherever it listens ----
mkdir "$work/etc"
mount -t tmpfs none "$work/etc" && mkdir "$work/etc/over" "$work/etc/work" &&
    mount -t overlay -o "lowerdir=/etc,upperdir=$work/etc/over,workdir=$work/etc/work" overlay /etc || die "no overlay"
mkdir -p /etc/toystore && printf '# ours\nhost = %s\nseed = %s\n' "$(host 2)" "$(host 1)" >/etc/toystore/toystored.conf
umount "$work/m" && wait "${pid_of[m]}"
[ "$(toystore get a/again)" = value ] || fail "the service's node is not found"
# Without a host line, the node listens on the address from which it reaches its first seed.
ip address add 192.0.2.4/32 dev lo
printf 'seed = 192.0.2.4\nrpc-port = 3004\n' >/etc/toystore/toystored.conf
toystored --config /etc/toystore/toystored.conf --data "$work/d4" >"$work/n4.log" 2>&1 &
pid_of[4]=$!
found() { toystore --json status | grep '"rpc_address": "192.0.2.4:3004"'; }
wait_for 20 found || fail "the service's node is not found without a host line"
kill_node 4

# Without a quorum of owners nobody knows.
kill_node 3
kill_node 1
exits 3 stat b/missing
for words in "get a/again" "ls a" "du a" "locate a/again" "quota a none" "rm a/"; do
    # shellcheck disable=SC2086
    ts 2 $words >/dev/null 2>"$work/err-${words%% *}" &
    waiting[$!]=$words
done
for pid in "${!waiting[@]}"; do
    wait "$pid"
    status=$? words=${waiting[pid]}
    [ $status = 3 ] && grep -qE 'replicas|quorum|majority' "$work/err-${words%% *}" ||
        fail "$words without a quorum: status $status: $(cat "$work/err-${words%% *}")"
done
