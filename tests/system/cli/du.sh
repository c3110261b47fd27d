#!/usr/bin/env bash
# toystore du: the numbers of du(1) on the same tree, from any node, while files come and go elsewhere,
# and right after a node and a mount were killed.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount mount --seed "$(host 1)" --host "$(host 8)"
start_mount other --seed "$(host 1)" --host "$(host 9)"
top=$work/mount

total() { ts "$1" du "${@:2}" | awk 'NR == 2 { print $1 }'; }
same() { # I DIR
    local ours theirs
    ours=$(total "$1" "$2")
    theirs=$(du -s -B1 "$top/$2" | awk '{ print $1; exit }')
    [ -n "$ours" ] && [ "$ours" = "$theirs" ] || { echo "$2: $ours bytes at node $1, and $theirs by du"; return 1; }
}

# shellcheck disable=SC1083 # a brace expansion
mkdir -p "$top/tree/"{deep/er/still,$'odd\nname','a b'} "$top/other"
head -c 3000000 /dev/urandom >"$top/tree/large"
head -c 40000 /dev/urandom >"$top/tree/deep/er/middle"
for i in $(seq 1 50); do echo "$i" >"$top/tree/deep/er/still/$i"; done
echo odd >"$top/tree/"$'odd\nname'/$'\x01\xff'
ln "$top/tree/large" "$top/tree/a b/again"
ln "$top/tree/deep/er/still/1" "$top/tree/a b/one"
ln -s nowhere "$top/tree/link"
mkfifo "$top/tree/fifo"
truncate -s 100M "$top/tree/hole"
truncate -s 10M "$top/tree/holes"
head -c 100000 /dev/urandom | dd of="$top/tree/holes" bs=1M seek=5 conv=notrunc status=none
: >"$top/tree/empty"
sync "$top/tree"

(while :; do # elsewhere
    echo x >"$work/other/other/x" && mv "$work/other/other/x" "$work/other/other/y" && rm "$work/other/other/y"
done) 2>/dev/null &
pid_of[busy]=$!
for i in 1 2 3; do
    wait_for 20 same "$i" tree || fail "node $i counts another size"
done
wait_for 20 same 1 "tree/a b" || fail "a part of the tree has another size"
kill -9 "${pid_of[busy]}"
wait "${pid_of[busy]}" 2>/dev/null
unset 'pid_of[busy]'

files=$(find "$top/tree" ! -type d -printf '%i\n' | sort -u | wc -l)
dirs=$(find "$top/tree" -mindepth 1 -type d -printf x | wc -c)
[ "$(ts 2 du tree/ | awk 'NR == 2 { print $2, $3 }')" = "$files $dirs" ] ||
    fail "not $files files and $dirs directories: $(ts 2 du tree)"
ts 1 du | awk 'NR == 2 { exit $4 != "/" }' || fail "the top has no line: $(ts 1 du)"
[ "$(ts 1 --json du tree | json_number directories)" = "$dirs" ] || fail "as JSON: $(ts 1 --json du tree)"

[ "$(getfattr --absolute-names --only-values -n toystore.bytes "$top/tree")" = "$(total 1 tree)" ] ||
    fail "toystore.bytes differs"
[ "$(getfattr --absolute-names --only-values -n toystore.files "$top/tree")" = "$files" ] ||
    fail "toystore.files differs"
getfattr -d -m - "$top/tree" | grep toystore && fail "a list of attributes names the sums"
getfattr -n toystore.bytes "$top/tree/large" 2>/dev/null && fail "a file has a sum"

# Nothing is kept that a crash could make wrong.
head -c 2000000 /dev/urandom >"$work/other/tree/more"
sync "$work/other/tree/more"
mv "$top/tree/deep" "$top/tree/moved"
kill -9 "${pid_of[other]}"
unset 'pid_of[other]'
kill_node 3
wait_for 20 same 1 tree || fail "after a crash the size is another one"
start_node 3
wait_for 30 same 3 tree || fail "who was away counts another size"
