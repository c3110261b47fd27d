#!/usr/bin/env bash
# A quota keeps counting while directories move in and out, and counts the first writes of a mount,
# files that are linked by another mount, and files from O_TMPFILE.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
start_cluster 3
start_mount b --seed "$(host 2)"
a=$work/a b=$work/b
mkdir "$b/in" "$b/busy" "$b/links" "$b/first"
mv "$b/first" "$b/second" # the first rename of a directory waits for all members
for name in in busy links; do ts 1 quota $name 1M || die "no quota"; done
start_mount a --seed "$(host 1)" # a running mount would learn of the quotas up to 5 s later
fill() { head -c "$2"K /dev/zero >"$1"; }
used_kib() { df -k --output=used "$1" | awk 'END { print $1 }'; }

# The mount has not used the quota before. Only the tree that crosses the limit is accepted.
for n in 1 2 3 4 5; do mkdir "$b/tree$n" && fill "$b/tree$n/file" 600; done
mv "$a"/tree? "$a/in" 2>"$work/said"
[ "$(ls -m "$a/in")" = "tree1, tree2" ] || fail "moved in: $(ls -m "$a/in")"
[ "$(grep -c 'quota exceeded' "$work/said")" = 3 ] || fail "mv says: $(cat "$work/said")"
mv "$a/in/tree1" "$a/out" || fail "a tree cannot leave"
fill "$a/in/fits" 300 || fail "the space of a tree that has left is not free"

for direction in in out; do
    for n in $(seq 20); do
        if [ $direction = in ]; then
            mkdir "$a/empty$n" && mv "$a/empty$n" "$a/busy/" 2>/dev/null
        else
            mv "$a/busy/empty$((n % 3 + 1))" "$a/left$n" 2>/dev/null
        fi
        fill "$a/busy/$direction$n" 200 2>/dev/null
    done
    kib=$(du -sk "$a/busy" | awk '{ print $1 }')
    [ "$kib" -lt 2500 ] || fail "$kib KiB in a quota of 1 MiB, while directories move $direction"
done

fill "$a/links/f" 800
ln "$b/links/f" "$b/links/g" && rm "$a/links/f" || fail "ln and rm"
uses() { [ "$(used_kib "$b/links")" = "$1" ]; }
wait_for 20 uses 800 || fail "another mount sees $(used_kib "$b/links") KiB used, not 800"
python3 - "$a/links" <<'END' || fail "O_TMPFILE"
import os, sys
fd = os.open(sys.argv[1], os.O_TMPFILE | os.O_WRONLY)
os.write(fd, bytes(400 << 10))
os.link(f"/proc/self/fd/{fd}", "linked", dst_dir_fd=os.open(sys.argv[1], os.O_RDONLY), follow_symlinks=True)
END
fill "$a/links/more" 100 2>/dev/null && fail "a file from O_TMPFILE is not counted"
exit 0
