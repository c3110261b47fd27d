#!/usr/bin/env bash
# overlay.sh: the upper layer of an overlay is in a mount: what is changed, removed and renamed there
# shows in the overlay, the lower layer stays as it is, and another mount sees the layer as it is.
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/programs.sh"
mount_client
mkdir -p "$work/lower/dir/sub" "$work/merged" "$work/client/upper" "$work/client/work"
echo lower >"$work/lower/dir/file" && echo kept >"$work/lower/dir/sub/kept" && echo gone >"$work/lower/gone"

layers="lowerdir=$work/lower,upperdir=$work/client/upper,workdir=$work/client/work"
# Without root the marks of the overlay are attributes of the user.
mount -t overlay overlay -o "$layers" "$work/merged" 2>"$work/refusal" ||
    mount -t overlay overlay -o "$layers,userxattr" "$work/merged" ||
    die "no overlay: $(cat "$work/refusal")"
cd "$work/merged" || die "no overlay"
echo changed >dir/file || fail "a file of the lower layer is not changed"
rm gone || fail "a file of the lower layer is not removed"
mkdir new && echo 1 >new/one && mv new renamed || fail "a new directory is not renamed"
mv renamed/one dir/one || fail "a file is not moved"
rm -r dir/sub || fail "a directory of the lower layer is not removed"
mkdir dir/sub && echo other >dir/sub/other || fail "it is not made anew"
[ "$(find . -type f | sort | tr '\n' ' ')" = "./dir/file ./dir/one ./dir/sub/other " ] ||
    fail "the overlay has: $(find . -type f | sort | tr '\n' ' ')"
cd /
umount "$work/merged" || fail "umount"
[ "$(cat "$work/lower/dir/file" "$work/lower/dir/sub/kept" "$work/lower/gone")" = "lower
kept
gone" ] || fail "the lower layer has changed"
start_mount other --seed "$(host 2)" --host "$(host 22)"
[ "$(stat -c '%F %t %T' "$work/other/upper/gone")" = "character special file 0 0" ] ||
    fail "what is removed is not marked so: $(stat -c '%F %t %T' "$work/other/upper/gone")"
[ "$(cat "$work/other/upper/dir/file")" = changed ] || fail "the upper layer in another mount"
true
