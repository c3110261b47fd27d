#!/usr/bin/env bash
# New contents with the old size and mtime, as `cp -p` writes them in a reproducible build, count as
# a change everywhere. A chmod does not count as a write.
# shellcheck source=tests/system/s3/lib.sh
. "$(dirname "$0")/../s3/lib.sh"
cd "$work" || die "no directory"
start_s3_cluster 1 --http "$(host 1):8001"
start_node 2 --seed "$(host 2)" --cluster far
start_mount a --seed "$(host 1)"
start_mount b --seed "$(host 1)"
files=(small large linked)
mkdir old new b/dir
for version in old new; do
    head -c 100 /dev/urandom >$version/small
    head -c 300000 /dev/urandom >$version/large
    head -c 100 /dev/urandom >$version/linked
    touch -d @1700000000 $version/*
done
copy() { # VERSION
    local file
    for file in "${files[@]}"; do
        touch -d @1700000000 "$1/$file" # reading has changed its atime
        cp -p "$1/$file" b/dir
    done
}
mirror() { ts 1 mirror dir --state state -- toystore --node "$(host 2)" receive dir >/dev/null; }
copy old
ln b/dir/linked b/link

ts 1 snapshot old >/dev/null || fail "snapshot"
ts 1 backup 1.tar dir --index index || fail "the full backup"
wait_for 20 settled 2 1 || die "the second cluster does not come up"
mirror || fail "the first run of the mirror"
for file in "${files[@]}"; do curl -sSf --noproxy '*' --etag-save "$file.etag" "$(host 1):8001/dir/$file" >/dev/null; done

python3 - "$(s3_address 1)" <<'END' || fail "a watcher, a reader or an S3 client misses the change"
import ctypes, os, select, struct, subprocess, sys, time
from s3client import Client
FILES, MODIFY, ATTRIB, CREATE = {"small", "large", "linked"}, 2, 4, 0x100
libc, client = ctypes.CDLL(None), Client(sys.argv[1])
watch = libc.inotify_init()
assert libc.inotify_add_watch(watch, b"a/dir", MODIFY | ATTRIB | CREATE) > 0

def events_until(mark):
    """Creates a file on the other mount, and returns the events that come before that creation."""
    os.mkdir("b/dir/" + mark)
    events = set()
    while (CREATE, mark) not in events:
        assert select.select([watch], [], [], 60)[0], events
        data = os.read(watch, 65536)
        while data:
            _, mask, _, size = struct.unpack("iIII", data[:16])
            events.add((mask & 0xFFFF, data[16:16 + size].rstrip(b"\0").decode()))
            data = data[16 + size:]
    return {event for event in events if event[1] in FILES}

# The start of the watch may report earlier changes, but only before one that follows it.
events_until("started"), events_until("quiet")
for name in FILES:
    os.chmod("b/dir/" + name, 0o600)
events = events_until("after chmod")
assert events == {(ATTRIB, name) for name in FILES}, events

readers = {name: os.open("a/dir/" + name, os.O_RDONLY) for name in FILES}
for reader in readers.values():
    os.pread(reader, 1 << 20, 0)
before = {name: client.request("GET", "/dir/" + name).headers for name in FILES}
for name in FILES:
    os.utime("new/" + name, (1700000000, 1700000000))
    subprocess.run(["cp", "--preserve=timestamps", "new/" + name, "b/dir"], check=True)
events = events_until("after cp")
assert {name for mask, name in events if mask == MODIFY} == FILES, events

for name in FILES:
    new = open("new/" + name, "rb").read()
    assert open("a/dir/" + name, "rb").read() == new, name
    assert os.pread(readers[name], 1 << 20, 0) == new, name
    for validator in "etag", "last-modified":
        got = client.request("GET", "/dir/" + name, headers={"range": "bytes=50-", "if-range": before[name][validator]})
        assert (got.status, got.body) == (200, new), (name, validator, got.status)
END

ts 1 snapshot new >/dev/null || fail "snapshot"
for file in "${files[@]}"; do
    ts 1 history "dir/$file" >"$file.versions"
    chmod 640 "b/dir/$file"
done
ts 1 snapshot chmod >/dev/null || fail "snapshot"
mirror || fail "the second run of the mirror"
for file in "${files[@]}"; do
    # An automatic snapshot may have caught the file empty, or before its mtime was set.
    [ "$(grep -c " $(stat -c %s "new/$file") bytes" "$file.versions")" -ge 2 ] || fail "history: $(cat "$file.versions")"
    [ "$(ts 1 history "dir/$file" | wc -l)" -le "$(wc -l <"$file.versions")" ] || fail "a chmod is a version of $file"
    ts 2 get "dir/$file" | cmp -s - "new/$file" || fail "the mirror has the old $file"
    curl -sSf --noproxy '*' --etag-compare "$file.etag" "$(host 1):8001/dir/$file" | cmp -s - "new/$file" ||
        fail "HTTP calls $file unmodified"
done

# The index gets the new ctimes, as if the writer's clock had stood still.
ts 1 backup 2.tar dir --index index || fail "the second backup"
copy old
ts 1 backup probe.tar dir --index probe || fail "the probe"
python3 - <<'END' || fail "cannot edit the index"
index, probe = (open(name, "rb").read().split(b"\0") for name in ("index", "probe"))
for name in b"small", b"large", b"linked":
    at = index.index(name) + 1
    index[at] = b" ".join(probe[probe.index(name) + 1].split()[:6] + index[at].split()[6:])
open("index", "wb").write(b"\0".join(index))
END
ts 1 backup 3.tar dir --index index || fail "the third backup"
for file in "${files[@]}"; do
    tar -xOf 2.tar "$file" 2>/dev/null | cmp -s - "new/$file" || fail "the second backup lacks $file"
    tar -xOf 3.tar "$file" 2>/dev/null | cmp -s - "old/$file" || fail "the third backup lacks $file"
done
