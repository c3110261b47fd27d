"""listing.py whole|markers|limited MOUNT ADDRESS...: see listing.sh and listing_older_member.sh."""
import concurrent.futures
import ctypes
import hashlib
import itertools
import os
import pathlib
import random
import sys
import urllib.parse

from s3client import Client
from scanned import scanned_entries

has_index = "WITHOUT_INDEX" not in os.environ
mount = pathlib.Path(sys.argv[2])
clients = [Client(address) for address in sys.argv[3:]]
any_client = itertools.cycle(clients)
rng = random.Random(1)

# For each version: its parameter, its marker, and the element that gives the next marker.
VERSIONS = [({}, "marker", "NextMarker"), ({"list-type": 2}, "start-after", None),
            ({"versions": ""}, "key-marker", "NextKeyMarker")]


def model(keys, prefix, delimiter, marker):
    def listed_as(key):
        at = key.find(delimiter, len(prefix)) if delimiter else -1
        return key if at < 0 else key[:at + len(delimiter)]

    return sorted({listed_as(key) for key in keys if key.startswith(prefix) and listed_as(key) > marker})


def pages(bucket, version, query, marker="", nodes=any_client):
    """Yields each page's keys and common prefixes, asking the nodes in turn."""
    selector, marker_name, next_name = version
    query = {**selector, **query, marker_name: marker, "encoding-type": "url"}
    while True:
        page = next(nodes).request("GET", "/" + bucket, query).expect(200)
        keys, prefixes = ([urllib.parse.unquote_plus(text) for text in page.texts(path)]
                          for path in ("Key", "CommonPrefixes/Prefix"))
        assert keys == sorted(keys) and prefixes == sorted(prefixes), (query, keys, prefixes)
        yield sorted(keys + prefixes)
        if page.texts("IsTruncated") == ["false"]:
            return
        assert len(keys + prefixes) == query.get("max-keys", 1000), query
        if next_name:
            query[marker_name] = urllib.parse.unquote_plus(page.texts(next_name)[0])
        else:
            query["continuation-token"] = page.texts("NextContinuationToken")[0]


def listing(*arguments, **options):
    return [key for page in pages(*arguments, **options) for key in page]


def make_tree(directory, key, depth):
    """Names that sort just before and after "/", and some that need escaping. Returns the keys."""
    keys = []
    directory.mkdir()
    for name in rng.sample(["a", "a-b", "a.b", "a0", "ab", "b", "a b", "a+", "%2F", "<&>", "é", "\U0001f600", "\r\n"], 7):
        if depth > 0 and rng.random() < 0.4:
            keys += [f"{key}{name}/", *make_tree(directory / name, f"{key}{name}/", depth - 1)]
        else:
            (directory / name).write_text(key + name)
            keys.append(key + name)
    return keys


def test_against_model():
    tree = mount / "tree"
    keys = make_tree(tree, "", 2)
    for key in "inside/file", "inside-not/file", "a/implicit/file":
        if key.split("/")[0] not in keys:
            clients[0].request("PUT", "/tree/" + key, body=key).expect(200)
            keys.append(key)

    (mount / "outside").mkdir()
    (mount / "outside/secret").touch()
    (tree / "link").symlink_to("../outside")
    os.mkfifo(tree / "fifo")
    os.mkdir(bytes(tree) + b"/not utf-8 \xff")
    deep = "deep/"
    for name in ["d" * 250] * 5:
        keys.append(deep)
        deep += name + "/"
    (tree / deep).mkdir(parents=True)  # its key would be too long

    def cut_key():
        key = rng.choice(keys)
        return key[:rng.randint(0, min(len(key), 12))] + rng.choice(["", "", "", "", "/", "0"])

    cases = [("", "", ""), ("", "/", ""), ("", "", "z" * 2000)]
    for odd in "link/", "/", "a//", "../outside/", "./", "inside/../", "inside/file/", "x" * 300 + "/", "x" * 2000:
        cases += [(odd, "", ""), ("", "", odd + "a")]
    for _ in range(150):
        prefix = rng.choice(["", cut_key()])
        cases.append((prefix, rng.choice(["", "/", "/", "a", "-", "/a", "b/", "é"]), rng.choice(["", prefix, cut_key()])))
    for prefix, delimiter, marker in cases:
        wanted = model(keys, prefix, delimiter, marker)
        query = {"prefix": prefix, "delimiter": delimiter, "max-keys": max(1, len(wanted) // rng.randint(1, 4))}
        found = listing("tree", rng.choice(VERSIONS), query, marker)
        assert found == wanted, (query, marker, found, wanted)

    # Without encoding-type, keys are XML text.
    objects = clients[1].request("GET", "/tree").expect(200).xml.findall("Contents")
    assert [entry.findtext("Key") for entry in objects] == sorted(keys)
    for entry in objects:
        data = b"" if entry.findtext("Key").endswith("/") else entry.findtext("Key").encode()
        assert entry.findtext("Size") == str(len(data)) and entry.findtext("ETag") == f'"{hashlib.md5(data).hexdigest()}"'


def test_control_characters():
    """XML cannot hold them, and a marker that was altered would skip keys."""
    (mount / "control").mkdir()
    for name in "a", "a\x01", "ab":
        (mount / "control" / name).touch()
    assert listing("control", VERSIONS[0], {"max-keys": 1}) == ["a", "a\x01", "ab"]
    assert clients[0].request("GET", "/control", {"max-keys": 2}).expect(200).texts("NextMarker") == ["a"]
    clients[0].request("GET", "/control", {"max-keys": 1, "marker": "a"}).expect(400, "InvalidArgument")


def test_large_directory():
    directory = mount / "large/flat"
    directory.mkdir(parents=True)
    keys = ["flat/", *(f"flat/{number:04}" for number in range(2100))]
    for key in keys[1:]:
        (directory.parent / key).touch()
    assert listing("large", VERSIONS[0], {}) == keys

    # Only a page with a token, and without the index, may lack a key that is newer than the first page. It omits what has vanished.
    for version in VERSIONS[:2]:
        query, one_node = {"prefix": "flat/1", "max-keys": 400}, itertools.repeat(clients[0])
        abandoned, continued = (pages("large", version, query, nodes=one_node) for _ in range(2))
        found = next(continued)
        clients[1].request("DELETE", "/large/" + keys.pop(1500)).expect(204)
        clients[1].request("PUT", f"/large/flat/1900 {version[1]}").expect(200)
        added = [f"flat/1900 {version[1]}"] if version[2] or has_index else []
        assert found + sum(continued, []) == model(keys + added, "flat/1", "", "")
        next(abandoned)
        keys += [f"flat/1900 {version[1]}", f"flat/1600 {version[1]}"]
        clients[1].request("PUT", "/large/" + keys[-1]).expect(200)
        assert listing("large", version, query, nodes=one_node) == model(keys, "flat/1", "", "")
    assert listing("large", VERSIONS[1], {"prefix": "flat/1", "max-keys": 150}) == model(keys, "flat/1", "", "")
    assert len(clients[2].request("GET", "/large", {"max-keys": 5000}).expect(200).texts("Key")) == 1000


def test_pages_by_marker():
    """Each page shows all earlier changes, and a node reads the directory at most for its first page."""
    def page(client, version, marker):
        query = {"prefix": "flat/0", "delimiter": "/", "max-keys": 20}
        found = next(pages("large", version, query, marker, iter([client])))
        assert found == model(keys, "flat/0", "/", marker)[:20], (version, marker, found)
        return found[-1]

    keys = [f"flat/{number:04}" for number in range(1000)]
    marker = "flat/0099"
    for client in clients:
        marker = page(client, VERSIONS[0], marker)
    before = sum(map(scanned_entries, clients))
    for version, client in itertools.product(VERSIONS, clients):
        added = [marker + " file", marker + " directory/file"]
        for key in added:
            rng.choice(clients).request("PUT", "/large/" + key).expect(200)
        keys += added
        page(client, version, marker)
        marker = page(client, version, marker[:-3] + f"{int(marker[-3:]) + 25:03}")
    # That was six pages for each node. A node that is slow to answer may cause a read.
    most = 6 * 21 if has_index else 2 * 2200
    assert before > 2100 and sum(map(scanned_entries, clients)) - before <= most * len(clients)

    # A file becomes a directory, which a mount then removes, behind the last page of an unfinished listing.
    file = mount / "large/flat/0900"
    page(clients[0], VERSIONS[0], "flat/0800")
    file.unlink()
    file.mkdir()
    keys[900] += "/"
    page(clients[0], VERSIONS[0], "flat/0870")
    page(clients[0], VERSIONS[0], "flat/0890")
    file.rmdir()
    del keys[900]
    page(clients[0], VERSIONS[0], "flat/0890")
    file.touch()
    for key in keys[999:]:
        clients[0].request("DELETE", "/large/" + key).expect(204)


def test_directories_come_and_go():
    """Listings succeed, and have every key that stays, while others change the tree."""
    def churn(address, name):
        client = Client(address)
        for number in range(30):
            key = f"/busy/{'bd'[number % 2]}/{name}/x/y"
            client.request("PUT", key).expect(200)
            client.request("DELETE", key).expect(204)

    staying = ["a", "b/stays", "c", "e/stays"]
    clients[0].request("PUT", "/busy").expect(200)
    for key in staying:
        clients[0].request("PUT", "/busy/" + key).expect(200)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(churn, address, name) for name, address in enumerate(sys.argv[3:])]
        for _ in range(60):
            found = listing("busy", rng.choice(VERSIONS), {"max-keys": 3})
            assert [key for key in found if not key.endswith("/x/y")] == staying, found
        for writer in writers:
            writer.result()


def test_names_are_exchanged():
    """While two names are exchanged, neither is known to be a file or a directory, which sort differently."""
    def exchange(one, other):
        at_cwd, rename_exchange = -100, 2
        assert ctypes.CDLL(None).renameat2(at_cwd, bytes(top / one), at_cwd, bytes(top / other), rename_exchange) == 0

    def churn():
        for _ in range(100):
            exchange("a", "c")
            exchange("b", "d")

    top = mount / "exchanged"
    keys = ["a", "a-1", "a-2", "b-1", "b-2", "b/", "c", "d/"]
    top.mkdir()
    for key in keys:
        (top / key).mkdir() if key.endswith("/") else (top / key).touch()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(churn)
        while not writer.done():
            assert listing("exchanged", rng.choice(VERSIONS), {"delimiter": "/", "max-keys": 1}) == keys
        writer.result()


def test_bad_parameters():
    for query in ({"max-keys": -1}, {"max-keys": "x"}, {"encoding-type": "hex"}, {"list-type": 3}, {"prefix": "\udcff"},
                  {"list-type": 2, "continuation-token": "k00"}, {"versions": "", "version-id-marker": "1"}):
        clients[0].request("GET", "/tree", query).expect(400, "InvalidArgument")
    clients[0].request("GET", "/missing").expect(404, "NoSuchBucket")
    assert clients[0].request("GET", "/tree", {"max-keys": 0}).expect(200).texts("IsTruncated") == ["false"]


def test_limited_key():
    assert clients[0].request("GET", "/").expect(200).texts("Name") == ["tree"]
    for version in VERSIONS:
        for marker in "", "a", "inside-", "inside/../a", "inside/../inside-not/":
            assert listing("tree", version, {"prefix": "inside/"}, marker) == ["inside/file"], marker
        assert listing("tree", version, {"prefix": "inside/"}, "inside/file") == []
        for prefix in "", "inside", "inside-not/", "/inside/":
            clients[0].request("GET", "/tree", {**version[0], "prefix": prefix}).expect(403)
        escape = clients[0].request("GET", "/tree", {**version[0], "prefix": "inside/../"})
        assert escape.status == 403 or escape.expect(200).texts("Key") == []
        clients[0].request("GET", "/outside", version[0]).expect(403)


if sys.argv[1] == "limited":
    test_limited_key()
elif sys.argv[1] == "markers":
    test_pages_by_marker()
else:
    test_against_model()
    test_control_characters()
    test_large_directory()
    test_pages_by_marker()
    test_directories_come_and_go()
    test_names_are_exchanged()
    test_bad_parameters()
