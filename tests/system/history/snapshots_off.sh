#!/usr/bin/env bash
# A directory without automatic snapshots: every entry point, its boundary, space, named snapshots
# and backups.
# shellcheck source=tests/system/classes/common.sh
. "$(dirname "$0")/../classes/common.sh"
start_s3_cluster 1 --http 8001
"$SHORT_MINUTES" "$(host 1)" 2 || die "the minutes cannot be shortened"
has_short_minutes() { toystore history | grep -q '\..*\.'; }
wait_for 60 has_short_minutes || die "no snapshot is listed"
says 0 "" config retention 1m:110m
start_mount m --seed "$(host 1)"
m=$work/m

snapshot_after() { toystore history | awk -v time="$1" '$1 > time { print $1; found = 1; exit } END { exit !found }'; }
next_automatic() {
    local now
    now=$(date -u +%Y-%m-%dT%H.%M.%S)
    wait_for 60 snapshot_after "$now" >/dev/null || die "no snapshot follows $now"
    automatic=$(snapshot_after "$now")
}
has_files() { # SNAPSHOT PATH...: exactly these, below vms
    local found
    found=$(cd "$m/.toystore/at/$1/vms" && find . -type f -printf '%P\n' | LC_ALL=C sort | xargs)
    [ "$found" = "${*:2}" ] || fail "snapshot $1 has '$found' instead of '${*:2}'"
}
crosses() { # rename|link FROM TO
    python3 -c 'import os, sys; getattr(os, sys.argv[1])(*sys.argv[2:])' "$1" "$m/$2" "$m/$3" 2>&1 |
        grep -q "cross-device" || fail "$* does not fail with EXDEV"
}

mkdir -p "$m"/vms/{existing,kept} "$m/other"
echo old >"$m/vms/old"
echo replaced >"$m/vms/replaced"
echo outside >"$m/other/file"
says 2 "on or off" class vms --snapshots no
says 1 "retention none" class / --snapshots off
says 0 "" class vms/kept --snapshots on
says 0 "" class vms --snapshots off
says 0 "off       vms" class

echo "automatic snapshots omit new files, from every entry point"
random_file first $((8 * MIB))
random_file second $((8 * MIB))
random_file medium 100000
cp "$work/first" "$m/vms/disk"
mkdir "$m/vms/new"
for name in existing/file new/file kept/file temporary; do echo new >"$m/vms/$name"; done
mv "$m/vms/temporary" "$m/vms/replaced"
toystore put vms/cli/file <"$work/medium" || fail "put"
curl -fsS -T "$work/medium" http://127.0.0.1:8001/vms/http || fail "HTTP PUT"
python3 - "$(s3_address 1)" <<'PYTHON' || fail "S3"
import sys
from s3client import Client
s3 = Client(sys.argv[1])
s3.request("PUT", "/vms/s3/small", body=b"small").expect(200)
s3.request("PUT", "/vms/s3/large", body=b"large" * 20000).expect(200)
s3.request("PUT", "/vms/s3/copy", headers={"x-amz-copy-source": "vms/s3/large"}).expect(200)
upload = {"uploadId": s3.request("POST", "/vms/s3/parts", {"uploads": ""}).texts("UploadId")[0]}
part = s3.request("PUT", "/vms/s3/parts", {"partNumber": "1", **upload}, body=b"part" * 20000)
parts = f"<Part><PartNumber>1</PartNumber><ETag>{part.headers['etag']}</ETag></Part>"
body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode()
s3.request("POST", "/vms/s3/parts", upload, body=body).expect(200)
PYTHON
says 0 "" backup --live "$work/other.tar" other
says 0 "" restore "$work/other.tar" vms/restored
next_automatic
has_files "$automatic" kept/file old
says 1 "" get --at "$automatic" vms/replaced

echo "the boundary"
for call in rename link; do
    crosses $call vms/disk other/disk
    crosses $call vms/old vms/kept/old
    crosses $call other/file vms/file
done
crosses rename vms/new other/new
ln "$m/vms/new/file" "$m/vms/link" || fail "a link inside the directory"
mv "$m/vms/link" "$m/vms/existing/link" || fail "a rename inside the directory"

echo "overwritten data is freed, although the automatic snapshot stays"
dd if="$work/second" of="$m/vms/disk" bs=1M conv=notrunc,fsync status=none
wait_for 90 bodies_at_most 10 || fail "the old data is kept: $(bodies_mib) MiB"
prints old get --at "$automatic" vms/old

echo "named snapshots and backups are complete"
toystore snapshot named >"$work/taken" 2>&1 || fail "snapshot: status $?"
dd if="$work/first" of="$m/vms/disk" bs=1M conv=notrunc,fsync status=none
keeps_old_data() { [ "$(toystore status --json | json_number deleted_bytes_kept)" -ge $((8 * MIB)) ]; }
wait_for 90 keeps_old_data || fail "nothing is kept for the named snapshot"
all=(cli/file disk existing/file existing/link http kept/file new/file old replaced restored/file s3/{copy,large,parts,small})
has_files named "${all[@]}"
toystore get --at named vms/disk | cmp - "$work/second" || fail "the named snapshot has other data"
toystore backup "$work/now.tar" 2>"$work/errors" || fail "backup: status $?"
toystore backup --at named "$work/named.tar" 2>>"$work/errors" || fail "backup --at named: status $?"
toystore backup --at "$automatic" "$work/other.tar" other 2>>"$work/errors" || fail "backup of other: status $?"
! grep omitted "$work/errors" || fail "a complete backup reports an omission"
tar -xOf "$work/now.tar" --wildcards '*vms/disk' | cmp - "$work/first" || fail "the backup lacks the file"
says 1 "vms: files that were created here with snapshots off are omitted" backup --at "$automatic" "$work/at.tar"
tar -tf "$work/at.tar.incomplete" | grep -q vms/old || fail "the rest of the snapshot is not in the archive"
says 1 "are omitted" backup --at "$automatic" --index "$work/index" "$work/incremental.tar"

echo "undelete, release, and turning snapshots on again"
rm -r "$m/vms/cli" "$m/vms/http"
says 1 "are omitted" undelete --at "$automatic" vms/cli
says 0 "" undelete --at named vms/http
holds medium vms/http
says 0 "" snapshot --release named
# A snapshot that had to wait for the full minute is also an automatic one, and stays.
grep -q "next full minute" "$work/taken" || wait_for 90 bodies_at_most 10 || fail "a released snapshot keeps data"
upload=$(s3 1 POST "/vms/begun/off?uploads" | sed -n 's/.*<UploadId>\([^<]*\).*/\1/p')
s3 1 PUT "/vms/begun/off?partNumber=1&uploadId=$upload" "@$work/medium" >/dev/null || fail "UploadPart"
says 0 "" class vms none
printf '<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>%s</ETag></Part></CompleteMultipartUpload>' \
    "$(md5sum <"$work/medium" | head -c 32)" >"$work/parts.xml"
s3 1 POST "/vms/begun/off?uploadId=$upload" "@$work/parts.xml" >/dev/null || fail "CompleteMultipartUpload"
holds medium vms/begun/off
echo later >"$m/vms/new/later"
crosses rename vms/disk other/disk
mv "$m/vms/disk" "$m/other/disk" || fail "mv does not copy"
next_automatic
toystore get --at "$automatic" other/disk | cmp - "$work/first" || fail "a file that has left is omitted"
prints later get --at "$automatic" vms/new/later
says 1 "are omitted" backup --at "$automatic" "$work/begun.tar" vms/begun
