#!/usr/bin/env bash
# Access control lists: with -o acl they do what they do on a disk, without it they are refused,
# and the mode grants no more than they do.
. "$(dirname "$0")/../lib.sh"
[ -n "$(awk '$1 <= 1000 && $1 + $3 > 2000' /proc/self/uid_map)" ] ||
    skip "this user namespace has no second user"
chmod 711 "$work"
mkdir -m 755 "$work/disk"
start_mount m --store memory -o acl
python3 "$(dirname "$0")/acl.py" "$work/disk" >"$work/wanted" || die "the disk of the test has no lists"
python3 "$(dirname "$0")/acl.py" "$work/m" >"$work/got" || fail "the mount refuses something"
diff "$work/wanted" "$work/got" || fail "the mount (>) does something else than the disk (<)"

start_mount without --store memory
echo x >"$work/without/file"
python3 - "$work/without/file" <<'END' || fail "without -o acl a list is not refused"
import errno, os, sys
for call in (lambda: os.getxattr(sys.argv[1], "system.posix_acl_access"),
             lambda: os.setxattr(sys.argv[1], "system.posix_acl_access",
                                 bytes.fromhex("02000000 01000600ffffffff 04000400ffffffff 20000400ffffffff"))):
    try:
        call()
        sys.exit(1)
    except OSError as error:
        if error.errno != errno.EOPNOTSUPP:
            raise
END

# A list that another mount has set is not listed where it cannot be read, so that programs that copy all
# attributes do not fail.
start_cluster 1
start_mount with --seed "$(host 1)" -o acl
start_mount other --seed "$(host 1)" --host "$(host 9)"
python3 - "$work" <<'END_OF_TEST' || fail "what -o acl has stored is listed without it"
import os, sys
mine, other = (f"{sys.argv[1]}/{mount}/listed" for mount in ("with", "other"))
open(mine, "w").close()
os.setxattr(mine, "system.posix_acl_access",
            bytes.fromhex("0200000001000600ffffffff02000400e803000004000400ffffffff10000400ffffffff20000400ffffffff"))
os.setxattr(mine, "user.colour", b"blue")
assert sorted(os.listxattr(mine)) == ["system.posix_acl_access", "user.colour"], os.listxattr(mine)
assert os.listxattr(other) == ["user.colour"], os.listxattr(other)
END_OF_TEST

python3 "$(dirname "$0")/acl_reduced.py" "$work/with" "$work/other" "$(host 1)" ||
    fail "a mount without -o acl grants more than an ACL, or shows another mode than expected"

start_mount second --seed "$(host 1)" --host "$(host 10)" -o acl
python3 "$(dirname "$0")/revoked.py" "$work/with" "$work/second" || fail "a permission that was removed still works"
exit 0
