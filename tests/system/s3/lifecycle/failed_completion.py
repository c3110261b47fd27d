"""For failed_completion.sh."""

import uuid
from concurrent.futures import ThreadPoolExecutor

from common import Bucket, Upload, data, equal, wait_for
from passes import create, next_pass, s3

BODY = data(100000, 1)


def uploads():
    return s3("GET", "/logs", {"uploads": ""}).expect(200).texts("UploadId")


def lose_race():
    """Completes two uploads of a new key at once. Returns the loser if it had gathered its parts."""
    key = uuid.uuid4().hex
    rivals = [Upload(Bucket("logs"), key) for _ in range(2)]
    for upload in rivals:
        upload.part(1, BODY).expect(200)
    with ThreadPoolExecutor() as pool:
        statuses = list(pool.map(lambda upload: upload.complete(headers={"If-None-Match": "*"}).status, rivals))
    equal(sorted(statuses), [200, 412])
    loser = rivals[statuses.index(412)]
    if loser.request("GET").code == "NoSuchUpload":
        return loser
    loser.request("DELETE").expect(204)
    return None


create("logs", "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation>"
       "</AbortIncompleteMultipartUpload>")
gathered = wait_for(lose_race)
equal(uploads(), [gathered.id])
next_pass(2)
equal(uploads(), [])
assert s3("GET", f"/logs/{gathered.key}").expect(200).body == BODY
