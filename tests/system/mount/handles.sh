#!/usr/bin/env bash
# -o export: a handle leads to its file when the kernel has forgotten it, in a new mount, and on another machine,
# wherever the file was moved meanwhile. Without it, one of an earlier mount leads to nothing, and to no other file.
. "$(dirname "$0")/../lib.sh"
[ "$(awk '{ print $1 $2 }' /proc/self/uid_map)" = 00 ] ||
    skip "only root can open a file by its handle"
program=$(dirname "$0")/handles.py m=$work/m other=$work/other
start_cluster 3
mount_m() { start_mount m --seed "$(host 1)" --host "$(host "$1")" "${@:2}"; }
unmount_m() { umount "$m" && wait "${pid_of[m]}" || fail "the mount ends with $?"; }

lead_to() { # WHEN: and what each has, on standard input
    python3 "$program" open "$m" "$work/taken" >"$work/found" || fail "$1: no handles"
    diff "$work/found" - >"$work/differs" || fail "$1: $(cat "$work/differs")"
}

start_mount other --seed "$(host 1)" --host "$(host 20)"
mount_m 21 -o export
mkdir -p "$m/a/b" "$m/dir" && echo stays >"$m/a/b/small" && echo moves >"$m/moves" && echo goes >"$m/goes" &&
    head -c 1000000 /dev/zero | tr '\0' x >"$m/a/large" && echo theirs >"$other/theirs" || fail "files"
python3 "$program" take "$m" "$work/taken" || die "no handles"

echo 2 >/proc/sys/vm/drop_caches || skip_part "the kernel's caches cannot be dropped"
lead_to "when the kernel has forgotten them" <<END
a b/large
a/b small
a/b/small 6:stays
a/large 1000000:xxxxxxxxxxxxxxxxxxxx
dir 
goes 5:goes
moves 6:moves
theirs 7:theirs
END

mv "$m/moves" "$m/dir/moved" && mv "$m/a/b" "$m/dir/b" && mv "$other/theirs" "$other/a/large" "$other/dir" &&
    rm "$other/goes" && echo new >"$m/goes" || fail "they do not move"
changed="a 
a/b small
a/b/small 6:stays
a/large 1000000:xxxxxxxxxxxxxxxxxxxx
dir b/large/moved/theirs
goes Stale file handle
moves 6:moves
theirs 7:theirs"
unmount_m
mount_m 21 -o export
lead_to "in a new mount" <<<"$changed"
kill -9 "${pid_of[m]}"
wait "${pid_of[m]}" 2>/dev/null
mount_m 22 -o export
lead_to "on another machine, when the first one has died" <<<"$changed"
unmount_m

# What the kernel knows by numbers of this mount alone is others' in the next one.
mount_m 21
stale() { # FILE
    python3 "$program" open "$m" "$1" | grep -v "Stale file handle" && fail "handles of another mount lead there"
}
stale "$work/taken"
if python3 "$program" take "$m" "$work/plain" 2>/dev/null; then
    unmount_m
    mount_m 21
    find "$m" >/dev/null
    stale "$work/plain"
fi
exit 0
