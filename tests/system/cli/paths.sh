#!/usr/bin/env bash
# Path arguments (toystore(1), PATHS): keys, paths in mounts of two clusters, and every refusal.
# No node listens on the default address, so a command without --node must have found the mount's.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/system/cli/expect.sh
. "$(dirname "$0")/expect.sh"
cd "$work" || exit
top=${work#/} && top=${top%%/*} # a directory that exists in the local root

(umask 077 && toystore secret >key)
start_node 1
toystored --data "$work/d2" --host "$(host 2)" --secret-file key >>n2.log 2>&1 &
pid_of[2]=$!
wait_for 20 settled 1 1 || die "node 1 does not come up"
node=(--node "$(host 1)")
start_mount m --seed "$(host 1)" --rpc-port 3101
start_mount locked --seed "$(host 2)" --rpc-port 3102 --secret-file key
mkdir -p m/docs/sub "m/with space" && echo a >m/docs/a && echo b >m/docs/sub/b && echo s >locked/a
ln -s docs/sub m/link && ln -s "$work/m/docs" m/absolute && ln -s "$work/key" m/outside
sync m/docs/a m/docs/sub/b locked/a

# ---- keys ----
for path in docs/a /docs/a docs//a //docs///a; do prints a "${node[@]}" get "$path"; done
for path in docs docs/ /docs// link/; do says 0 "" "${node[@]}" du "$path"; done
prints "a sub/" "${node[@]}" ls /docs/
prints "absolute docs/ link outside with space/" "${node[@]}" ls /
[ "$(ts 1 du /docs/)" = "$(ts 1 du docs)" ] || fail "du depends on the spelling: $(ts 1 du /docs/)"
for path in docs/../docs/a /docs/./a; do says 2 "cannot contain . or .." "${node[@]}" get "$path"; done
says 2 "ends in a slash" "${node[@]}" put new/ value
says 2 "not a directory" "${node[@]}" rm docs/a/
says 1 "nothing: no such file" "${node[@]}" du nothing
says 1 "docs/a: not a directory" "${node[@]}" du docs/a
says 1 "reserved" "${node[@]}" du .toystore/files

# ---- local paths outside a mount: every command refuses, and nothing is stored ----
echo g >g && tar -cf g.tar g
for words in get put rm ls du quota stat locate history undelete "backup out.tar" "restore g.tar" \
    "secret --secret-file key --http --below"; do
    read -ra command <<<"$words"
    says 2 "not in a toystore mount" "${node[@]}" "${command[@]}" ./g
    says 2 "not in a toystore mount" "${node[@]}" "${command[@]}" ../x
    [[ $words = secret* ]] || says 2 "the store has no \"$top\"" "${node[@]}" "${command[@]}" "$work/g"
done
says 2 "the store has no" --node "$(host 2)" --secret-file key secret --http --below "$work/g"
says 3 "only a node can check" --node "$(host 99)" --secret-file key secret --http --below "$work/g"
says 1 "no such file" "${node[@]}" ls "$top"
ts 1 put "$top/x" stored
prints stored "${node[@]}" get "/$top/x"

# ---- paths in a mount ----
ln -s m/docs shortcut && ln -s m/docs/a file-link && ln -s loop loop
for path in "$work/m/docs/a" ./m/docs/a ./m//docs/./sub/../a ./m/link/../a ./shortcut/a ./file-link \
    ./m/absolute/a "./m/../m/docs/a"; do
    prints a get "$path"
done
prints a "${node[@]}" get ./m/docs/a
prints b ls ./m/link
(cd m/docs/sub && prints a get ../a && prints b ls . && prints "a sub/" ls ..) ||
    fail "paths from a working directory in the mount"
prints "" put "./m/with space/new/file" v
prints v "${node[@]}" get "with space/new/file"
prints "" restore g.tar "$work/m/found"
prints g "${node[@]}" get found/g
prints "" backup out.tar ./m/docs/sub/
tar -tf out.tar | grep -qx '\(\./\)\?b' || fail "the backup of a path in the mount has: $(tar -tf out.tar)"
prints "" quota ./m/docs 1.5GB
says 0 '"path": "docs", "bytes": 1500000000,' "${node[@]}" --json quota
says 2 "leads out of the mount" get ./m/outside
says 2 "leads out of the mount" ls "$work/m/.."
says 2 "No such file or directory" get ./m/missing/../docs/a
says 2 "Too many levels" get ./loop
says 2 "only the mount has this file" get ./m/.toystore/status

# --no-follow works on a link in the last component.
echo old >m/release && ln -s release m/current && ln -s release m/mounted && ln -s release m/large && ln -s nowhere m/dangling
prints old "${node[@]}" get current
prints release "${node[@]}" get --no-follow current
prints release get --no-follow ./m/mounted
prints nowhere "${node[@]}" get --no-follow dangling
prints "$work/key" get --no-follow ./m/outside
prints b "${node[@]}" get --no-follow link/b
says 1 "no such file" "${node[@]}" get --no-follow missing
says 2 "symbolic link outside the store" put --no-follow ./file-link wrong
prints "" "${node[@]}" put --no-follow current new
prints "" put --no-follow ./m/mounted new
head -c 1500000 /dev/urandom >random
ts 1 put --no-follow large <random || fail "put --no-follow of a large file: status $?"
cmp random m/large || fail "put --no-follow of a large file stores other bytes"
for name in current mounted large; do [ ! -L m/$name ] || fail "put --no-follow keeps the link $name"; done
prints new "${node[@]}" get --no-follow current
prints old "${node[@]}" get release

# rm deletes a link in the store, and never the target of a link.
says 2 "symbolic link outside the store" rm ./file-link
says 2 "not a directory" rm ./m/link/
prints "" rm ./m/link
says 1 "no such file" "${node[@]}" ls link
prints "a sub/" ls ./m/docs

# ---- another cluster, with a secret ----
prints s get ./locked/a
prints s --node "$(host 2)" get ./locked/a
says 0 "w/photos:" secret --http --below ./locked/photos/
says 2 "belongs to another cluster" --node "$(host 2)" --secret-file key put ./m/docs/a wrong
says 1 "no such file" --node "$(host 2)" --secret-file key ls docs
toystore "${node[@]}" put ./locked/a wrong 2>/dev/null && fail "a put goes to another cluster than the mount's"
prints s get ./locked/a

# ---- bind mounts, --root, and a mount that another one hides ----
mkdir "bound here" && mount --bind m/docs "bound here"
prints b get "./bound here/sub/b"
mount -t tmpfs none "bound here/sub"
says 2 "leads out of the mount" get "./bound here/sub/b"
umount "bound here/sub" "bound here"
start_mount part --seed "$(host 1)" --rpc-port 3103 --root docs/sub -o inode32
prints b get ./part/b
prints b ls ./part
# After a rename elsewhere, the name that the kernel remembers belongs to another directory.
mv m/docs/sub m/docs/renamed && mkdir m/docs/sub && echo other >m/docs/sub/b
says 1 "was renamed or deleted" rm ./part/b
prints other get ./m/docs/sub/b

# A dead mount is no reason to take the path for a key.
ts 1 put "${work#/}/m/docs/a" decoy
kill -9 "${pid_of[m]}"
wait "${pid_of[m]}" 2>/dev/null
says 3 "process has ended" "${node[@]}" get "$work/m/docs/a"
exit 0
