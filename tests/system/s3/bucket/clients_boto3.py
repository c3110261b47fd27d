"""clients_boto3.py GUIDE_CODE MOUNTED_BUCKET: runs the guide's code, and goes on with its client `s3`."""
import base64
import hashlib
import io
import pathlib
import runpy
import sys
import urllib.request

import botocore.exceptions
import urllib3

s3 = runpy.run_path(sys.argv[1])["s3"]
mounted = pathlib.Path(sys.argv[2])
large = pathlib.Path("large").read_bytes()


def download(key):
    data = io.BytesIO()
    s3.download_fileobj("photos", key, data)
    return data.getvalue()


def error_of(call, **arguments):
    try:
        call(**arguments)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"]
    return None


assert download("hello.txt") == b"hello\n" == (mounted / "hello.txt").read_bytes()
assert download("mounted/large") == large

s3.upload_file("large", "photos", "boto3/large", ExtraArgs={"Metadata": {"camera": "old"}})
head = s3.head_object(Bucket="photos", Key="boto3/large")
assert head["ETag"].endswith('-2"') and head["Metadata"] == {"camera": "old"}, head
assert download("boto3/large") == large == (mounted / "boto3/large").read_bytes()

digest = base64.b64encode(hashlib.sha256(b"checked").digest()).decode()
assert s3.put_object(Bucket="photos", Key="boto3/a b", Body=b"checked", ChecksumSHA256=digest)["ChecksumSHA256"] == digest
url = s3.generate_presigned_url("get_object", {"Bucket": "photos", "Key": "boto3/a b"})
assert urllib.request.urlopen(url).read() == b"checked"

form = s3.generate_presigned_post("photos", "boto3/${filename}")
body, content_type = urllib3.encode_multipart_formdata([*form["fields"].items(), ("file", ("posted", b"form"))])
assert urllib.request.urlopen(urllib.request.Request(form["url"], body, {"Content-Type": content_type})).status == 204
assert download("boto3/posted") == b"form"

for operation in "list_objects", "list_objects_v2":
    pages = s3.get_paginator(operation).paginate(Bucket="photos", Prefix="boto3/", PaginationConfig={"PageSize": 2})
    keys = list(pages.search("Contents[].Key"))
    assert keys == ["boto3/a b", "boto3/large", "boto3/posted"], keys

assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == ["photos"]
assert error_of(s3.create_bucket, Bucket="other") == "AccessDenied"
assert error_of(s3.put_object, Bucket="photos", Key="boto3/secret", ServerSideEncryption="AES256") == "NotImplemented"

deleted = s3.delete_objects(Bucket="photos", Delete={"Objects": [{"Key": key} for key in [*keys, "hello.txt"]]})
assert len(deleted["Deleted"]) == 4 and "Errors" not in deleted, deleted
assert error_of(s3.get_object, Bucket="photos", Key="hello.txt") == "NoSuchKey"
