#!/usr/bin/env bash
# A mirror or restore of a subdirectory admits only the users whom the source's parents admit.
# shellcheck source=tests/system/mirror/sites.sh
. "$(dirname "$0")/sites.sh"
start_site 1 near
start_site 2 far
cd "$work" || die "no scratch directory"
as() { setpriv --reuid "${1%:*}" --regid "${1#*:}" --clear-groups "${@:2}"; } # UID:GID COMMAND...
as 1000:1000 true || skip "cannot change the user"

source=home/alice/docs restores=0
readers() { # SITE FILE: the owner, a member of her group, a user of the ACL, and a stranger
    local user
    for user in 1000:1000 1001:50 1002:1002 1003:1003; do
        (cd "$1" && as "$user" cat "$2" >/dev/null 2>&1) && echo "${user%:*}"
    done | xargs
}
has_readers() { [ "$(readers "$1" "$2")" = "$3" ]; }
is_read_by() { wait_for 5 has_readers "$@" || fail "$1/$2 is read by \"$(readers "$1" "$2")\", not \"$3\""; }
mirror() { near mirror $source --state state -- toystore --node "$(host 2)" receive copy; }
copies_are_read_by() { # USERS
    is_read_by near $source/diary "$1"
    says 0 "" mirror
    is_read_by far copy/diary "$1"
    says 0 "" near backup last.tar $source
    says 0 "" far restore last.tar "restored/$((++restores))"
    is_read_by far "restored/$restores/diary" "$1"
}

mkdir -p near/$source/sub chain
echo private >near/$source/diary
echo private >near/$source/sub/linked
ln near/$source/sub/linked near/$source/z-link
chown -R 1000:1000 near/home/alice
chgrp 50 near/home/alice
chmod -R a+rX near/home far
says 0 "" near backup chain/1.tar $source --index index
copies_are_read_by "1000 1001 1002 1003"

# ---- only a parent changes
chmod 700 near/home/alice
copies_are_read_by 1000
says 0 "" near backup chain/2.tar $source --index index
says 0 "narrower permissions" far restore chain chained
is_read_by far chained/diary 1000

# ---- a target that keeps its attributes, and the source itself
says 0 "" far restore last.tar
for name in diary sub/linked z-link; do is_read_by far $name 1000; done
far put open/other text
says 0 "" far restore last.tar open --only diary
is_read_by far open/diary 1000
says 0 "" far restore last.tar new --only sub/linked
is_read_by far new/sub/linked 1000
says 0 "" near restore last.tar $source
says 0 "" near restore last.tar $source --only diary
modes=$(near backup - $source | tar -tvf - ./ diary --no-recursion | awk '{print $1}' | xargs)
[ "$modes" = "drwxr-xr-x -rw-r--r--" ] || fail "a restore in place leaves $modes"

# ---- a group, an ACL, an owner who is kept out, and a parent that opens again
chmod 750 near/home/alice
copies_are_read_by "1000 1001"
setfacl -m u:1002:x near/home/alice
copies_are_read_by "1000 1001 1002"
chmod 700 near/home
copies_are_read_by ""
chmod 755 near/home near/home/alice
copies_are_read_by "1000 1001 1002 1003"

# ---- S3 ignores file permissions
mkdir far/public
setfattr -n user.s3.acl -v public-read far/public
says 0 "this S3 bucket is public" near mirror $source --state public.state -- \
    toystore --node "$(host 2)" receive public/docs

# ---- a sender and an archive that say nothing about the parents
# shellcheck disable=SC2016 # the inner shell expands them
says 0 "older: created with mode 700" near mirror $source --state older.state -- \
    bash -c 'exec "$@" < <("$0")' "$BUILD/tests/system/mirror/older_peer" toystore --node "$(host 2)" receive older/docs
is_read_by far older/docs/diary ""
python3 - <<'PYTHON' || die "cannot write the archive"
import tarfile
label = {"comment": 'toystore-backup {"whole_store":false}'}
with tarfile.open("older.tar", "w", format=tarfile.PAX_FORMAT, pax_headers=label) as archive:
    archive.add("near/home/alice/docs", ".")
PYTHON
says 0 "archived: created with mode 700" far restore older.tar archived/docs
is_read_by far archived/docs/diary ""
