#!/usr/bin/env bash
# Root's backups trust no link or file that another user has put among the archives.
# shellcheck source=tests/system/lib.sh
. "$(dirname "$0")/../lib.sh"
nightly=$(realpath "$(dirname "$0")/../../../fs/service/backup")
cd "$work" || die "no scratch directory"
mkdir -m 755 system home && mkdir -m 1777 public
chown 1234 home 2>/dev/null || skip "needs root, for the files of another user"
start_cluster 1 --partitions 16
ts 1 put t/secret x || die "put"
echo precious >system/file

backup() { ts 1 backup --live "$1" t "${@:2}" 2>said; }
is_untouched() { [ "$(ls -A system):$(cat system/file)" = file:precious ] || fail "$1 has changed root's files"; }
refused() { # WORDS ARGUMENT...
    backup "${@:2}"
    { [ $? = 1 ] && grep -q "$1" said; } || fail "backup ${*:2}: $(cat said)"
    is_untouched "backup ${*:2}"
}
plant_link() { ln -s "$1" "$2" && chown -h 1234 "$2"; }

for d in home public; do
    plant_link "$work/system/file" $d/link.tar
    refused "another user" $d/link.tar
    plant_link ../system $d/directory
    refused "another user" $d/directory/file
    refused "another user" $d/1.tar --index $d/directory/index
    mkfifo $d/fifo && chown 1234 $d/fifo && exec 7<>$d/fifo
    refused "another user" $d/fifo

    install -m 666 -o 1234 /dev/null $d/planted.tar
    backup $d/planted.tar || fail "$d/planted.tar: $(cat said)"
    [ "$(stat -c %u:%a $d/planted.tar)" = 0:600 ] || fail "another user can read $d/planted.tar"
    grep -q "does not keep its owner" said || fail "the new owner of $d/planted.tar goes unmentioned"

    plant_link "$work/system/file" $d/index.new
    refused "index.new: is in the way" $d/1.tar --index $d/index
    ts 1 backup --confirm $d/index 2>/dev/null
    is_untouched "--confirm"
    ln -f system/file $d/hard && mv $d/hard $d/index.new
    backup $d/1.tar --index $d/index || fail "a stale draft stops the backup: $(cat said)"
    is_untouched "a hard link as the draft"
    install -m 666 -o 1234 /dev/null $d/index.new
    backup $d/2.tar --index $d/index || fail "a stale draft stops the backup: $(cat said)"
    [ "$(stat -c %u:%a $d/index)" = 0:600 ] || fail "another user can change $d/index"
    for name in other other.pending; do
        install -o 4321 $d/index $d/$name
        refused "another user" $d/3.tar --index $d/other
        rm $d/$name
    done
done

# Root's own links and files, and a user's link to a directory of that user, still work.
mkdir private && install -m 640 -o 1234 /dev/null private/kept.tar && ln -s ../private/kept.tar public/own.tar
backup public/own.tar || fail "root's link: $(cat said)"
[[ -L public/own.tar && -s private/kept.tar && $(stat -c %u:%a private/kept.tar) == 1234:640 ]] || fail "root's link"
plant_link "$work/home" home/same
backup home/same/3.tar --index home/same/index || fail "a link within a user's directories: $(cat said)"
backup /dev/stdout | tar -t | grep -q secret || fail "/dev/stdout: $(cat said)"

mkdir bin
printf '#!/bin/sh\nexec %s --node %s "$@"\n' "$(command -v toystore)" "$(host 1)" >bin/toystore
chmod +x bin/toystore
night() { PATH=$work/bin:$PATH sh "$nightly" "$1" 2>said; }
mkdir -m 775 group && mkdir weeks && plant_link ../system "weeks/$(date +%G-W%V)" && ln -s home/nights through
for to in home home/nights public public/directory group weeks through; do
    night "$work/$to" && fail "the nightly job accepts $to"
    grep -q "another user" said || fail "the nightly job in $to: $(cat said)"
    is_untouched "the nightly job in $to"
done
ln -s ../private public/own
for to in "$work/public/nights" public/own/a/../nights; do night "$to" || fail "the nightly job in $to: $(cat said)"; done
toystore restore --check private/nights/20* || fail "the nightly job has written no backup"
