#!/usr/bin/env bash
# The stripe and storage classes: what is refused, every entry point, compression, conversion beside
# a writer, and writes while nodes are down.
# shellcheck source=tests/system/classes/common.sh
. "$(dirname "$0")/common.sh"
start_s3_node 1 --http 8001 "${options[@]}"
wait_for 20 settled 1 1 || die "node 1 does not come up"
for i in 2 3; do start_node "$i" "${options[@]}"; done
wait_for 60 settled 1 3 || die "three nodes do not settle"
keep_no_snapshots "$(host 1)"
use_new_key admin
start_mount m --seed "$(host 1)" --probe-interval 500
m=$work/m
mkdir -p "$m"/archive/{mount,plain,cli,http,copied} "$m"/{old,text,raw}

says 1 "gain nothing from erasure coding" config stripe 2
says 2 "data shards" config stripe many
says 1 "config stripe" class archive coded
says 2 "coded, copies or none" class archive striped
says 2 "on or off" class archive --compress yes
says 2 "need a DIR" class --rewrite
says 1 "missing" class missing copies
says 1 "no class" class archive none
prints "stripe none" config stripe
prints "[]" class --json

for i in 4 5 6; do start_node "$i" "${options[@]}"; done
wait_for 120 settled 1 6 || die "six nodes do not settle"
says 0 "4+2: a coded byte takes 1.50 bytes" config stripe 4
says 0 "any 2 nodes" config stripe 4
says 1 "cannot be changed" config stripe 3
prints "stripe 4" config stripe
wait_for 120 settled 1 6 || die "the stripe does not settle"

echo "every entry point follows the nearest class"
random_file data $((3 * MIB))
cp "$work/data" "$m/old/file"
says 0 "" class archive coded
says 0 "" class archive/plain copies
says 0 "coded     -         -         archive" class
put() { toystore put "$1" <"$work/data"; }
put_in_parts() {
    local upload
    upload=$(s3 1 POST "$1?uploads" | sed -n 's/.*<UploadId>\([^<]*\).*/\1/p')
    s3 1 PUT "$1?partNumber=1&uploadId=$upload" "@$work/data" && s3 1 POST "$1?uploadId=$upload" "@$work/parts.xml"
}
printf '<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>%s</ETag></Part></CompleteMultipartUpload>' \
    "$(md5sum <"$work/data" | head -c 32)" >"$work/parts.xml"
is_coded_by archive/mount cp "$work/data" "$m/archive/mount/file"
is_coded_by archive/copied cp "$m/old/file" "$m/archive/copied/file"
is_coded_by archive/cli put archive/cli/deeper/file
is_coded_by archive/http curl -fsS -T "$work/data" http://127.0.0.1:8001/archive/http/file
is_coded_by archive/s3 s3 1 PUT /archive/s3/new/file "@$work/data"
is_coded_by archive/parts put_in_parts /archive/parts/file
cp "$work/data" "$m/archive/plain/file"
costs archive/plain 299 301
holds data archive/{mount,plain,cli/deeper,http,s3/new,parts,copied}/file
mkdir "$m/archive/small"
head -c 100000 "$work/data" >"$m/archive/small/file"
costs archive/small 299 301

echo "a class follows its directory"
mv "$m/archive" "$m/vault"
says 0 "archive (renamed or removed since)" class
says 0 "vault" class vault
mkdir "$m/vault/later"
is_coded_by vault/later cp "$work/data" "$m/vault/later/file"
says 0 "" class archive/plain none
says 1 "no class" class vault/plain

echo "compression"
seq 500000 >"$work/lines"
says 0 "" class raw --compress off
cp "$work/lines" "$m/text/file"
cp "$work/lines" "$m/raw/file"
costs text 1 150
costs raw 299 301
says 0 "in 1 files" class raw --compress on --rewrite
costs raw 1 150
holds lines raw/file text/file

echo "conversion keeps contents, times and a concurrent writer's changes"
random_file busy $((34 * MIB))
cp "$work/busy" "$m/old/busy"
ln "$m/old/file" "$m/old/link"
times=$(stat -c '%y %z' "$m/old/file")
python3 - "$m/old/busy" "$work/busy" "$work/converted" "$work/writing" <<'PYTHON' &
import os, random, sys, time
files = [os.open(path, os.O_RDWR) for path in sys.argv[1:3]]
random.seed(1)
while not os.path.exists(sys.argv[3]):
    offset, data = random.randrange(34 << 20), os.urandom(4096)
    assert os.pread(files[0], 4096, offset) == os.pread(files[1], 4096, offset)
    for file in files:
        os.pwrite(file, data, offset)
    os.fsync(files[0])
    open(sys.argv[4], "w").close()
    time.sleep(0.05)
PYTHON
pid_of[writer]=$!
wait_for 30 test -e "$work/writing" || die "the writer does not start"
says 0 "in 2 files" class old coded --rewrite
touch "$work/converted"
wait "${pid_of[writer]}" || fail "the writer has failed"
unset "pid_of[writer]"
holds busy old/busy
holds data old/file old/link
cmp "$work/busy" "$m/old/busy" || fail "the mount shows other contents"
[ "$(stat -c '%y %z' "$m/old/file")" = "$times" ] || fail "the conversion has changed the times"
costs old 149 158
says 0 "converted 0 bytes" class old --rewrite

echo "a plan counts shards"
plan=$(toystore ring --json --plan join) || fail "plan: status $?"
(($(json_number coded_partitions_moving <<<"$plan") > 0)) || fail "no coded partition would move: $plan"
# About a seventh of 90 MiB of shards moves, and of 35 MiB of copies.
moving=$(json_number bytes_moving <<<"$plan")
((moving > 8 * MIB && moving < 60 * MIB)) || fail "$moving bytes would move"
says 0 "4+2 needs 6 storage nodes" ring --plan leave
says 1 "4+2 needs 6 storage nodes" leave
says 1 "4+3 needs 7 storage nodes" config copies 4

echo "with one node down writes are coded"
mkdir "$m/vault/down"
kill_node 6
is_coded_by vault/down dd if="$work/data" of="$m/vault/down/file" bs=1M conv=fsync status=none
holds data vault/down/file vault/mount/file
start_node 6 "${options[@]}"
wait_for 120 settled 6 6 || die "node 6 does not return"

echo "all space returns"
rm -r "${m:?}"/*
wait_for 120 bodies_at_most 1 || fail "$(bodies_mib) MiB are left"
