"""buckets.py WORK ADDRESS ADDRESS: see buckets.sh. Settings are made on one node and used on the other."""
import json
import os
import pathlib
import sys
import time

from s3client import Client

work = pathlib.Path(sys.argv[1])
mount = work / "toy"
admin, other, anybody = Client(sys.argv[2]), Client(sys.argv[3]), Client(sys.argv[3], anonymous=True)
inside, reader = (Client(sys.argv[2], key["access_key"], key["secret_key"])
                  for key in (json.loads((work / name).read_text()) for name in ("inside.json", "reader.json")))


def wait_until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def test_create_and_delete():
    for name in "ab", "Upper", "a_b", "-ab", "ab-", "a..b", "a.-b", "10.0.0.1", "x" * 64:
        admin.request("PUT", "/" + name).expect(400, "InvalidBucketName")
    admin.request("PUT", "/locked", headers={"x-amz-bucket-object-lock-enabled": "perhaps"}).expect(400)
    admin.request("PUT", "/open", headers={"x-amz-acl": "public-read-write"}).expect(501)
    admin.request("PUT", "/tagged", body="<CreateBucketConfiguration><Tags/></CreateBucketConfiguration>").expect(501)
    inside.request("PUT", "/site").expect(403)

    os.chmod(mount, 0o775)
    region = "<CreateBucketConfiguration><LocationConstraint>mars</LocationConstraint></CreateBucketConfiguration>"
    for name in "site", "site", "site-2":
        admin.request("PUT", "/" + name, body=region).expect(200)
    inside.request("PUT", "/site").expect(200)  # clients do this before they upload
    assert (mount / "site").stat().st_mode == mount.stat().st_mode
    (mount / "By Mount").mkdir()
    (mount / "file").touch()
    (mount / "link").symlink_to("site")
    admin.request("PUT", "/By Mount").expect(200)
    for name in "file", "link":
        admin.request("PUT", "/" + name).expect(409, "BucketAlreadyExists")
        admin.request("HEAD", "/" + name).expect(404)
        admin.request("DELETE", "/" + name).expect(404, "NoSuchBucket")

    assert other.request("GET", "/").expect(200).texts("Name") == ["By Mount", "site", "site-2"]
    first = admin.request("GET", "/", {"prefix": "s", "max-buckets": 1}).expect(200)
    second = other.request("GET", "/", {"prefix": "s", "continuation-token": first.texts("ContinuationToken")[0]})
    assert (first.texts("Name"), second.texts("Name"), second.texts("ContinuationToken")) == (["site"], ["site-2"], [])
    assert other.request("GET", "/site", {"location": ""}).expect(200).xml.tag == "LocationConstraint"
    assert other.request("GET", "/site", {"versioning": ""}).expect(200).texts("Status") == []

    # A mount leaves implicit directories behind; they are no objects, and do not keep a bucket.
    admin.request("PUT", "/site-2/a/b/c").expect(200)
    other.request("DELETE", "/site-2").expect(409, "BucketNotEmpty")
    (mount / "site-2/a/b/c").unlink()
    (mount / "site-2/a/link").symlink_to("b")
    other.request("DELETE", "/site-2").expect(409, "BucketNotEmpty")
    wait_until((mount / "site-2/a/link").is_symlink)
    (mount / "site-2/a/link").unlink()
    other.request("DELETE", "/site-2").expect(204)
    admin.request("HEAD", "/site-2").expect(404)


def readable():
    """What an anonymous client can read."""
    tries = {"public": ("/site/public/a", {}), "private": ("/site/publicity", {}), "list": ("/site", {}),
             "list public": ("/site", {"prefix": "public/"}), "tags": ("/site/public/a", {"tagging": ""}),
             "acl": ("/site/public/a", {"acl": ""}), "uploads": ("/site", {"uploads": ""}), "policy": ("/site", {"policy": ""}),
             "as html": ("/site/public/a", {"response-content-type": "text/html"}), "buckets": ("/", {})}
    statuses = {name: anybody.request("GET", *target).status for name, target in tries.items()}
    assert set(statuses.values()) <= {200, 403}, statuses
    anybody.request("PUT", "/site/public/new").expect(403)
    anybody.request("DELETE", "/site/public/a").expect(403)
    return {name for name, status in statuses.items() if status == 200}


def test_acl():
    acl = {"acl": ""}
    for key in "public/a", "publicity":
        admin.request("PUT", "/site/" + key, body="text").expect(200)
    assert readable() == set()
    private = admin.request("GET", "/site", acl).expect(200)
    assert private.texts("Permission") == ["FULL_CONTROL"]
    for query in acl, {}:
        admin.request("PUT", "/site/publicity", query, {"x-amz-acl": "public-read"}).expect(501)
    admin.request("GET", "/site/public", acl).expect(404, "NoSuchKey")
    for client in inside, reader:
        client.request("PUT", "/site", acl, {"x-amz-acl": "public-read"}).expect(403)

    admin.request("PUT", "/site", acl, {"x-amz-acl": "public-read"}).expect(200)
    admin.request("PUT", "/site", headers={"x-amz-acl": "private"}).expect(409, "BucketAlreadyOwnedByYou")
    assert readable() == {"public", "private", "list", "list public"}
    for query in acl, {}:
        admin.request("PUT", "/site/publicity", query, {"x-amz-acl": "private"}).expect(501)
        admin.request("PUT", "/site/publicity", query, {"x-amz-acl": "public-read"}).expect(200)
    public = other.request("GET", "/site", acl).expect(200).body
    admin.request("PUT", "/site", acl, body=public.replace(b">READ<", b">WRITE<")).expect(501)
    admin.request("PUT", "/site", acl, body=private.body).expect(200)
    assert readable() == set()

    admin.request("PUT", "/born-public", headers={"x-amz-acl": "public-read"}).expect(200)
    anybody.request("GET", "/born-public").expect(200)
    admin.request("DELETE", "/born-public").expect(204)
    admin.request("PUT", "/born-public").expect(200)
    anybody.request("GET", "/born-public").expect(403)


def test_policy():
    def put(*statements):
        text = json.dumps({"Version": "2012-10-17", "Statement": statements})
        return admin.request("PUT", "/site", {"policy": ""}, body=text)

    get = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::site/public/*"}
    listing = {**get, "Principal": {"AWS": ["*"]}, "Action": ["s3:ListBucket"], "Resource": "arn:aws:s3:::site"}
    admin.request("GET", "/site", {"policy": ""}).expect(404, "NoSuchBucketPolicy")
    for change in ({"Effect": "Deny"}, {"Principal": {"AWS": "bob"}}, {"Action": "s3:*"}, {"NotResource": "x"},
                   {"Resource": "arn:aws:s3:::site/*.jpg"}, {"Condition": {"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}}):
        put(get, {**get, **change}).expect(501)
    for resource in "arn:aws:s3:::site-2/*", "arn:aws:s3:::site", 7:
        put({**get, "Resource": resource}).expect(400, "MalformedPolicy")
    put(*[get] * 300).expect(400, "MalformedPolicy")
    assert readable() == set()

    put(get, listing).expect(204)
    assert readable() == {"public", "list", "list public"}
    put(get, {**listing, "Condition": {"StringLike": {"s3:prefix": "public/*"}}}).expect(204)
    assert readable() == {"public", "list public"}
    put({**get, "Resource": "arn:aws:s3:::site/public"}).expect(204)
    assert readable() == set()
    put(get).expect(204)
    assert readable() == {"public"}
    assert json.loads(other.request("GET", "/site", {"policy": ""}).expect(200).body)["Statement"] == [get]
    anybody.request("GET", "/site/public/missing").expect(404, "NoSuchKey")

    (mount / "site").rename(mount / "renamed")
    anybody.request("GET", "/renamed/public/a").expect(403)
    (mount / "renamed").rename(mount / "site")
    admin.request("DELETE", "/site", {"policy": ""}).expect(204)
    assert readable() == set()


def test_cors():
    def put(rule, count=1):
        return admin.request("PUT", "/site", {"cors": ""}, body=f"<CORSConfiguration>{f'<CORSRule>{rule}</CORSRule>' * count}</CORSConfiguration>")

    def preflight(origin="https://app.example", method="PUT", headers="X-Amz-Date, x-amz-meta-a"):
        return anybody.request("OPTIONS", "/site/key", headers={
            "Origin": origin, "Access-Control-Request-Method": method, "Access-Control-Request-Headers": headers})

    rule = ("<AllowedOrigin>https://*.example</AllowedOrigin><AllowedMethod>PUT</AllowedMethod><AllowedMethod>GET</AllowedMethod>"
            "<AllowedHeader>x-amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>60</MaxAgeSeconds>")
    preflight().expect(403)
    for bad in "", rule.replace("PUT", "PATCH"), rule.replace("*.", "*.*"), rule.replace("ETag", "a&#10;b: c"), rule + "<X/>":
        put(bad).expect(400)
    put(rule, 101).expect(400)
    put(rule.replace("ETag", "x" * 70000)).expect(400, "MetadataTooLarge")
    other.request("GET", "/site", {"cors": ""}).expect(404, "NoSuchCORSConfiguration")

    put(rule).expect(200)
    assert other.request("GET", "/site", {"cors": ""}).expect(200).texts("AllowedMethod") == ["PUT", "GET"]
    headers = preflight().expect(200).headers
    assert [headers["Access-Control-" + name] for name in ("Allow-Origin", "Allow-Methods", "Allow-Headers", "Max-Age")] == [
        "https://app.example", "PUT, GET", "X-Amz-Date, x-amz-meta-a", "60"], headers
    for change in {"origin": "https://app.example.evil"}, {"method": "DELETE"}, {"headers": "x-amz-date, cookie"}:
        assert "Access-Control-Allow-Origin" not in preflight(**change).expect(403).headers
    for client, status in (other, 200), (anybody, 403):
        response = client.request("GET", "/site/public/a", headers={"Origin": "https://app.example"}).expect(status)
        assert response.headers["Access-Control-Expose-Headers"] == "ETag"
    admin.request("DELETE", "/site", {"cors": ""}).expect(204)
    preflight().expect(403)


def test_tags():
    def put(*tags):
        body = "".join(f"<Tag><Key>{key}</Key><Value>{value}</Value></Tag>" for key, value in tags)
        return admin.request("PUT", "/site", {"tagging": ""}, body=f"<Tagging><TagSet>{body}</TagSet></Tagging>")

    os.setxattr(mount / "site", "user.mine", b"kept")
    put(("a", 1), ("a", 2)).expect(400, "InvalidTag")
    put(*[(number, "") for number in range(51)]).expect(400)
    put(*[(number, "") for number in range(50)]).expect(204)
    put(("team", "a b+é")).expect(204)
    assert other.request("GET", "/site", {"tagging": ""}).expect(200).texts("Value") == ["a b+é"]
    admin.request("DELETE", "/site", {"tagging": ""}).expect(204)
    other.request("GET", "/site", {"tagging": ""}).expect(404, "NoSuchTagSet")
    wait_until(lambda: os.listxattr(mount / "site") == ["user.mine"])


test_create_and_delete()
test_acl()
test_policy()
test_cors()
test_tags()
