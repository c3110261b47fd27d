"""The soak test's tree as an S3 bucket. Every failure is an OSError, as it is in a mount."""
import errno
import glob
import http.client
import os
import random

from s3client import Client


class Bucket:
    def __init__(self, work):
        self.work = work

    def request(self, method, key, query=None, body=b""):
        """Sends the request to a random node, which may be down."""
        client = Client(os.readlink(random.choice(glob.glob(f"{self.work}/*.s3"))), timeout=600)
        try:
            response = client.request(method, f"/tree/{key}", query, body=body)
        except http.client.HTTPException as error:
            raise OSError(errno.ECONNRESET, repr(error)) from error
        finally:
            client.close()
        if response.status >= 300 or response.code:
            raise OSError(errno.EIO, f"{response.what}: {response.status} {response.body[:300]!r}")
        return response

    def upload(self, key, parts):
        """Leaves a multipart upload unfinished. Returns its id and the ETags of its parts."""
        upload = self.request("POST", key, {"uploads": ""}).texts("UploadId")[0]
        return upload, [self.request("PUT", key, {"uploadId": upload, "partNumber": number}, part).headers["ETag"]
                        for number, part in enumerate(parts, 1)]

    def complete(self, key, upload, tags):
        parts = "".join(f"<Part><PartNumber>{number}</PartNumber><ETag>{tag}</ETag></Part>"
                        for number, tag in enumerate(tags, 1))
        self.request("POST", key, {"uploadId": upload}, f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>")

    def abort_uploads(self):
        """Aborts the uploads that failed requests have left, and returns their number."""
        listed = self.request("GET", "", {"uploads": ""})
        for key, upload in zip(listed.texts("Upload/Key"), listed.texts("Upload/UploadId")):
            self.request("DELETE", key, {"uploadId": upload})
        return len(listed.texts("Upload/Key"))
