#!/usr/bin/env bash
# The operations guide: an import that is interrupted twice, by killing toystore restore and then the mount, and whose
# verification finds files that have lost data but kept their size and mtime.
# shellcheck source=tests/system/manual/machines.sh
. "$(dirname "$0")/machines.sh"

files=600
old=$work/machine-10.0.0.1/mnt/old
tools=/run/source/tests/system/lib

# Prints the id of the oldest process whose command line matches. The test has its own PID namespace.
process_id() { pgrep -of "^$1"; }
# Runs a command in the imported directory, through the mount that the guide does not use.
in_store() { on 10.0.0.1 "cd /mnt/toy/projects && $1"; }
stored_files() { in_store 'find . ! -type d -printf .' | wc -c; }
has_stored_files() { [ "$(stored_files)" -ge "$1" ]; }
has_temporary_file() { in_store 'ls -A' | grep '^\.large\.'; }

# start_slowly BLOCK: starts that block of the guide in the background, with programs that stall halfway.
start_slowly() {
    PATH=/run/work/slow:$PATH run_step "$work/steps/$1.sh" >"$work/interrupted.log" 2>&1 &
    step=$!
}

# Zeroes a part of a stored file, and keeps its size and mtime.
damage() { # NAME
    in_store "dd if=/dev/zero of=$1 bs=100 seek=1 count=1 conv=notrunc status=none && touch -r /mnt/old/$1 $1" ||
        die "cannot damage $1"
}

deploy
on 10.0.0.1 mkdir /mnt/new
python3 $tools/mixed_tree.py make "$old" $files >/dev/null || die "cannot create the files to import"
head -c 20M /dev/urandom >"$old/large"
head -c 1000 /dev/urandom >"$old/small"
mkdir "$work/steps" "$work/slow"
guide steps "$top/man/operations.md" "Import existing data" "$work/steps" || die "cannot read the guide"
cat >"$work/slow/tar" <<END
#!/bin/sh
$(command -v tar) --sort=name "\$@" | head -c 4000000
exec sleep 1000
END
cat >"$work/slow/rsync" <<END
#!/bin/sh
exec $(command -v rsync) --bwlimit=100 "\$@"
END
chmod +x "$work"/slow/*

# ---- the first interruption ----

start_slowly 01
wait_for 120 process_id "sleep 1000" || die "the archive does not stall"
wait_for 120 has_stored_files 50 || die "the first files do not arrive"
kill -9 "$(process_id "toystore restore")" "$(process_id "sleep 1000")"
! wait "$step" || die "the interrupted copy has succeeded"
! has_stored_files $files || die "the copy was interrupted too late"

# The guide's list of stored files cannot name a path with a newline, so such a file is copied again.
inode_numbers() { in_store "find . ! -path \$'*\\n*' -printf '%i\n'" | sort -u; }
inode_numbers >"$work/first-inodes"
on 10.0.0.1 umount /mnt/new || die "cannot unmount"
follow operations.md "Import existing data" 01
has_stored_files $((files + 2)) || fail "the repeated copy has left files out"
[ -z "$(inode_numbers | comm -13 - "$work/first-inodes")" ] || fail "the repeated copy has stored files again"

# ---- the second interruption ----

damage large
start_slowly 02
wait_for 120 has_temporary_file || die "the verification does not replace a damaged file"
kill -9 "$(process_id "[^ ]*mount.toystore 10.0.0.1 /mnt/new")"
! wait "$step" || die "the interrupted verification has succeeded"
has_temporary_file >/dev/null || die "the verification was interrupted too late"

damage small
on 10.0.0.1 umount /mnt/new || die "cannot unmount the dead mount"
follow operations.md "Import existing data" '0[12]'
for name in large small; do
    grep -q "^>fc.* $name$" "$work/step.log" || fail "the verification has missed the damage in $name"
done
follow operations.md "Import existing data" 02
[ ! -s "$work/step.log" ] || fail "the repeated verification still finds differences"
follow operations.md "Import existing data" 03

# ---- the same over ssh, after the loss of a file and damage to another ----

new_machine 10.0.0.20
on 10.0.0.20 'mkdir /mnt/old && mount --bind /run/work/machine-10.0.0.1/mnt/old /mnt/old' || die "cannot move the source"
in_store 'rm large' || die "cannot remove a file"
damage small
follow operations.md "Import over ssh"
[ "$(awk '/^>/ { print $2 }' "$work/step.log")" = small ] || fail "rsync has not corrected exactly the damaged file"

# ---- the result, on another machine and with other programs ----

# A manifest leaves out its top directory, so each tree gets a parent of its own.
mkdir "$work/source"
mv "$old" "$work/source/projects"
on 10.0.0.1 'rm -r /mnt/toy/photos /mnt/toy/report.txt'
on 10.0.0.2 'mkdir /mnt/check && mount -t toystore -o acl 10.0.0.2 /mnt/check' || die "cannot mount on another machine"
python3 $tools/manifest.py "$work/source" >"$work/manifest"
on 10.0.0.2 python3 $tools/manifest.py /mnt/check /run/work/manifest || fail "the imported files differ"
python3 $tools/mixed_tree.py holes "$work/source" | grep . >"$work/holes" || die "the source has no holes"
on 10.0.0.2 python3 $tools/mixed_tree.py holes /mnt/check | diff "$work/holes" - || fail "the holes differ"
