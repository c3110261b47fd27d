"""The ACL and policy of buckets in restores and mirrors."""

import json
import os

from sites import far, is_silent, near, says

PUBLIC = "this S3 bucket is public"
KEEPS = "keeps its own ACL and policy"


def set_acl(site, bucket, acl):
    site.s3("PUT", f"/{bucket}", {"acl": ""}, {"x-amz-acl": acl}).expect(200)


def policy_of(bucket):
    return json.dumps({"Version": "2012-10-17", "Statement": [{
        "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
        "Resource": f"arn:aws:s3:::{bucket}/*"}]})


for name in "site", "open", "audit":
    near.s3("PUT", f"/{name}").expect(200)
    near.s3("PUT", f"/{name}/index", body=name).expect(200)
set_acl(near, "site", "public-read")
near.s3("PUT", "/open", {"policy": ""}, body=policy_of("open")).expect(204)
near.run("backup", "site.tar", "site")
near.run("backup", "all.tar")

# ---- a mirror says it once, and only of top-level directories
output = near.mirror("/", far, "/")
says(output, f"site: {PUBLIC}", f"open: {PUBLIC}")
assert "audit" not in output, output
near.s3("PUT", "/site/more", body="more").expect(200)
set_acl(near, "audit", "public-read")
output = near.mirror("/", far, "/")
assert output.count(PUBLIC) == 1 and f"audit: {PUBLIC}" in output, output
far.run("receive", "/", "--promote")
says(near.mirror("site", far, "copy"), f"copy: {PUBLIC}")
is_silent(near.mirror("site", far, "vault/site"))

# ---- an existing bucket keeps its ACL and its policy
set_acl(near, "site", "private")
set_acl(near, "audit", "private")
near.s3("DELETE", "/open", {"policy": ""}).expect(204)
says(near.run("restore", "site.tar", "site"), f"site: this S3 bucket {KEEPS}", "stays private")
says(near.run("restore", "site.tar", "audit"), KEEPS)
says(near.run("restore", "all.tar", "--only", "open"), KEEPS)
assert near.run("restore", "all.tar").count(KEEPS) == 2
for name in "site", "open", "audit":
    near.anybody("GET", f"/{name}/index").expect(403)
set_acl(near, "audit", "public-read")
says(near.run("restore", "all.tar", "--only", "audit"), KEEPS, "it is public")
near.anybody("GET", "/audit/index").expect(200)

# ---- a new one gets the archived ones
says(near.run("restore", "site.tar", "again"), f"again: {PUBLIC}")
near.anybody("GET", "/again/index").expect(200)
is_silent(near.run("restore", "all.tar", "found"))
near.run("snapshot", "before")
near.run("rm", "again/index")
near.run("rm", "again")
says(near.run("undelete", "again", "--at", "before"), f"again: {PUBLIC}")

# ---- in a chain, a bucket becomes public only when its private files are gone
os.mkdir("chain")
near.s3("PUT", "/site/secret", body="secret").expect(200)
near.run("backup", "chain/1.tar", "site", "--index", "index")
near.s3("DELETE", "/site/secret").expect(204)
near.s3("PUT", "/site/large", body=os.urandom(100000)).expect(200)
set_acl(near, "site", "public-read")
near.run("backup", "chain/2.tar", "site", "--index", "index")
says(near.run("restore", "chain", "whole"), f"whole: {PUBLIC}")
near.anybody("GET", "/whole/index").expect(200)
os.truncate("chain/2.tar", 50000)
says(near.run("restore", "chain", "part", status=1), "did not get its ACL")
near.anybody("GET", "/part/secret").expect(403)
