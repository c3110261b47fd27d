#!/usr/bin/env bash
# Something is mounted on a directory and on a file of a store, here and in another mount namespace. It
# stays, and can be used, while nobody can be asked for these names.
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount m --seed "$(host 1)" -o timeout=2
m=$work/m
mkdir -p "$m/a/b" "$m/c" && echo below >"$m/a/file" && echo below >"$m/other" || fail "files"
mount -t tmpfs none "$m/a/b" && echo above >"$m/a/b/file" || die "a tmpfs on a directory"
echo above >"$work/above"
mount --bind "$work/above" "$m/a/file" || die "a file on a file"
mkfifo "$work/mounted" "$work/look" "$work/seen"
# shellcheck disable=SC2016 # the inner shell expands it
unshare --mount --propagation private bash -c '
    mount --bind "$0/above" "$0/m/other" && : >"$0/mounted"
    read -r _ <"$0/look"
    cat "$0/m/other" >"$0/seen"' "$work" &
cat "$work/mounted"

kill -STOP "${pid_of[1]}" "${pid_of[2]}" "${pid_of[3]}"
unknown() { ! stat "$m/c" 2>"$work/error" && ! grep -q "No such file" "$work/error"; }
wait_for 20 unknown || die "the nodes still answer"
for file in a/b/file a/file; do
    [ "$(cat "$m/$file")" = above ] || fail "$file: what is mounted cannot be used"
done
echo >"$work/look"
[ "$(cat "$work/seen")" = above ] || fail "what another namespace has mounted cannot be used"
kill -CONT "${pid_of[1]}" "${pid_of[2]}" "${pid_of[3]}"
wait_for 20 stat "$m/a" >"$work/out" || fail "nobody answers again"
for file in a/b/file a/file; do
    [ "$(cat "$m/$file")" = above ] || fail "$file: was unmounted"
done
umount "$m/a/b" "$m/a/file" || fail "umount"
[ "$(cat "$m/a/file")" = below ] || fail "what was covered has changed: $(cat "$m/a/file")"
