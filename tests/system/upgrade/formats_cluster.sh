#!/usr/bin/env bash
# formats_cluster.sh SAMPLE: opens a sample of a cluster. It has clones, compressed and coded files, a named snapshot,
# a quota, S3 objects, an unfinished multipart upload, an access key, and a mirror with its state file.
# shellcheck source=tests/system/upgrade/cluster_sample.sh
. "$(dirname "$0")/cluster_sample.sh"

check_s3() {
    python3 - "$(s3_address 1)" <<'END' || fail "the S3 objects differ"
import sys
from s3client import Client
request = Client(sys.argv[1]).request
got = request("GET", "/bucket/a/object").expect(200)
assert got.body == b"object\n"
assert (got.headers["Content-Type"], got.headers["x-amz-meta-colour"]) == ("text/x-sample", "red")
tags = request("GET", "/bucket/a/object", query={"tagging": ""}).expect(200)
assert (tags.texts("Key"), tags.texts("Value")) == (["team"], ["one"])
assert request("HEAD", "/bucket/multipart").expect(200).headers["ETag"].endswith('-2"')
uploads = request("GET", "/bucket", query={"uploads": ""}).expect(200)  # empty once it has expired
for key, upload in zip(uploads.texts("Upload/Key"), uploads.texts("Upload/UploadId")):
    parts = request("GET", "/bucket/" + key, query={"uploadId": upload}).expect(200)
    assert len(parts.texts("Part")) == 2
    request("DELETE", "/bucket/" + key, query={"uploadId": upload}).expect(204)
END
}

open_sample "$1"
check_tree "$m" manifest.jsonl
check_snapshot
check_s3
check_interfaces # while a loss gives a warning, and so a metric
expect_health
ts 1 --json quota | grep -q '"path": "photos", "bytes": 52428800' || fail "the quota is gone"
ts 1 class | grep archive | grep -q coded || fail "the class is gone"
ts 1 mirror docs --state "$data/docs.mirror" -- toystore --node "$(host 2):3001" receive docs-mirror ||
    fail "the mirror does not continue"
cmp "$m/docs/new/name/f" "$m/docs-mirror/new/name/f" || fail "the mirror is stale"
end_mount
for i in 1 2 3 4 5 6; do kill_node $i; done
rm -r "$data" "$work"/d[1-6]

open_sample "$1"
expect_health
change_and_move_everything
end_mount
for i in 1 2 3 4 5 6; do stop_node $i || fail "node $i ends with status $?"; done
start_nodes
ts 1 status --wait 60 >/dev/null || fail "the cluster does not become healthy again"
start_mount m --seed "$(host 1)" --host "$(host 9)" -o acl
check_tree "$m/all" manifest.jsonl more
remove_everything
end_mount
