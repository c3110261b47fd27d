"""races.py MOUNT HOST...: see races.sh."""
import concurrent.futures
import email.utils
import io
import os
import socket
import sys
import tarfile
import time

from clients import HTTP_PORT, command, rpc, web

MOUNT, HOSTS = sys.argv[1], sys.argv[2:]
HOST = HOSTS[0]
LARGE = b"x" * 1500000
pool = concurrent.futures.ThreadPoolExecutor(6)


def check(got, wanted, what):
    if got != wanted:
        sys.exit(f"{what}: {str(got)[:300]}, expected {str(wanted)[:300]}")


def wait_for(condition, what):
    end = time.monotonic() + 20
    while not condition():
        check(time.monotonic() < end, True, what)
        time.sleep(0.01)


def status_of(method, key, body=None, **headers):
    return web(HOST, method, key, body, {k.replace("_", "-"): v for k, v in headers.items()})[0]


def upload_while(key, change, headers=None):
    """A PUT during which `change` runs. The server has opened the file by then, because it reads no
    more than a megabyte before that and socket buffers hold less than the rest."""
    def body():
        for _ in range(12):
            yield LARGE
        change()
        yield b"end"
    return web(HOST, "PUT", key, body(), headers)[0]


def is_uploaded(key):
    return web(HOSTS[1], "GET", key)[2] == LARGE * 12 + b"end"


def directory_removed_during_upload():
    os.makedirs(f"{MOUNT}/gone/a/b", 0o700)
    check(upload_while("gone/a/b/new", lambda: [os.rmdir(f"{MOUNT}/gone/{d}") for d in ("a/b", "a")]),
          201, "a PUT whose directories were removed")
    check(is_uploaded("gone/a/b/new"), True, "that file")
    check(os.stat(f"{MOUNT}/gone/a/b").st_mode & 0o777, 0o700, "the mode of its directory")


def directory_replaced_during_upload():
    os.makedirs(f"{MOUNT}/other/a")
    check(upload_while("other/a/new", lambda: [os.rmdir(f"{MOUNT}/other/a"), os.mkdir(f"{MOUNT}/other/a")]),
          409, "a PUT whose directory was replaced")
    check(list(os.walk(f"{MOUNT}/other"))[0][1], ["a"], "the directories afterwards")


def file_removed_during_upload():
    for old in b"small", LARGE:
        check(status_of("PUT", "removed", old), 201, "a new file")
        # Unlike an unlink in a mount, the command ends only after it has deleted the file record.
        status = upload_while("removed", lambda: command(HOSTS[1], "rm", "removed"))
        check(status, 409, "a PUT over a file that was removed")
        check(status_of("GET", "removed"), 404, "that file")


def upload_is_invisible_until_complete():
    for old in b"small", LARGE:
        status_of("PUT", "busy", old)
        tag = web(HOST, "HEAD", "busy")[1]["ETag"]

        def look():
            for host in HOSTS:
                _, headers, body = web(host, "GET", "busy")
                check((headers["ETag"], body), (tag, old), "a file during an upload")
        check(upload_while("busy", look, {"If-Match": tag}), 204, "that upload")
        check(is_uploaded("busy"), True, "that file")


def small_puts_against_rmdir():
    def remove(top):
        for directory in "a/b", "a":
            command(HOSTS[1], "rm", f"{top}/{directory}")

    for number in range(30):
        top = f"race{number}"
        os.makedirs(f"{MOUNT}/{top}/a/b")
        removal = pool.submit(remove, top)
        time.sleep(number * 0.001)  # varies the interleaving
        if number % 2:
            check(status_of("PUT", f"{top}/a/b/f", b"x"), 201, "a PUT against rmdir")
        else:
            check(rpc(HOST, "CoordinatePut", f"{top}/a/b/f", b"x")["outcome"], "OK", "a put against rmdir")
        removal.result()
        wait_for(lambda: status_of("GET", f"{top}/a/b/f") == 200, f"{top}/a/b/f is readable")


def conditional_writers_have_one_winner():
    for size in 10, 100000:
        for number in range(5):
            key, bodies = f"one/{size}-{number}", [bytes([65 + i]) * (size + i) for i in range(6)]
            for condition, success in ("If-None-Match", 201), ("If-Match", 204):
                headers = {condition: "*" if success == 201 else web(HOST, "HEAD", key)[1]["ETag"]}
                statuses = list(pool.map(lambda i: web(HOSTS[i % 3], "PUT", key, bodies[i], headers)[0], range(6)))
                check(sorted(statuses), [success] + [412] * 5, f"six PUTs with {condition}")
                check(web(HOST, "GET", key)[2], bodies[statuses.index(success)], "the winner's contents")


def unconditional_writers_do_not_mix():
    for size in 10, 100000:
        for number in range(5):
            key, bodies = f"all/{size}-{number}", [bytes([65 + i]) * (size + 100 * i) for i in range(6)]
            statuses = list(pool.map(lambda i: web(HOSTS[i % 3], "PUT", key, bodies[i])[0], range(6)))
            check(sorted(statuses), [201] + [204] * 5, "six PUTs of a new file")
            check(web(HOST, "GET", key)[2] in bodies, True, "the file is one of the bodies")


def preconditions():
    old_date = "Sat, 01 Jan 2000 00:00:00 GMT"
    for body in b"small", LARGE:
        check(status_of("PUT", "c", body, If_Match="*"), 412, "If-Match: * without a file")
        check(status_of("PUT", "c", body, If_Unmodified_Since=old_date), 201, "a date without a file")
        headers = web(HOST, "HEAD", "c")[1]
        tag, date = headers["ETag"], headers["Last-Modified"]
        for form in old_date, "Saturday, 01-Jan-00 00:00:00 GMT", "Sat Jan  1 00:00:00 2000":
            for method in "GET", "PUT", "DELETE":
                check(status_of(method, "c", body if method == "PUT" else None, If_Unmodified_Since=form),
                      412, f"{method} if unmodified since {form}")
        check(status_of("GET", "c", If_Modified_Since=date), 304, "If-Modified-Since")
        check(status_of("GET", "c", If_Modified_Since=old_date), 200, "If-Modified-Since, long ago")
        check(status_of("GET", "c", If_Modified_Since=date, If_None_Match='"x"'), 200, "a tag before a date")
        check(status_of("GET", "c", If_Unmodified_Since="yesterday"), 200, "an invalid date")
        check(status_of("PUT", "c", body, If_None_Match=f'"x", W/{tag}'), 412, "If-None-Match with its tag")
        check(status_of("PUT", "c", body, If_Match=tag, If_Unmodified_Since=old_date), 204, "a tag before a date")
        check(status_of("DELETE", "c", If_Match=tag), 412, "DELETE of an old version")
        check(status_of("PUT", "c", body, If_Match="*"), 204, "If-Match: *")
        check(status_of("DELETE", "c", If_Match=f'{tag}, {web(HOST, "HEAD", "c")[1]["ETag"]}'), 204, "two tags")


def request_forms():
    def raw(text):
        with socket.create_connection((HOST, HTTP_PORT), timeout=20) as connection:
            connection.sendall(text.replace("\n", "\r\n").encode())
            return int(connection.makefile("rb").readline().split()[1])

    tag = web(HOST, "PUT", "form", b"x")[1]["ETag"]
    host = f"Host: {HOST}\n"
    check(raw(f"GET http://{HOST}/form HTTP/1.1\n{host}\n"), 200, "a target in absolute form")
    check(raw(f"GET http://elsewhere.example/form HTTP/1.1\n{host}\n"), 421, "one for another host")
    check(raw("GET /form HTTP/1.1\n\n"), 400, "HTTP/1.1 without Host")
    check(raw(f"GET /form HTTP/1.1\n{host}{host}\n"), 400, "Host twice")
    check(raw("GET /form HTTP/1.0\n\n"), 200, "HTTP/1.0 without Host")
    check(raw(f'GET /form HTTP/1.1\n{host}If-None-Match: "x"\nIf-None-Match: {tag}\n\n'), 304, "two lines")


def times():
    status_of("PUT", "times/old", b"x")
    os.utime(f"{MOUNT}/times/old", ns=(0, -14182939750000000))
    with tarfile.open(fileobj=io.BytesIO(web(HOST, "GET", "times/", query="?tar")[2])) as archive:
        check(archive.getmember("old").mtime, -14182939.75, "a time before 1970 in an archive")
    check(web(HOST, "HEAD", "times/old")[1]["Last-Modified"], email.utils.formatdate(-14182940, usegmt=True),
          "a time before 1970 in a header")
    for change in (lambda: status_of("PUT", "times/new", b"x"), lambda: status_of("DELETE", "times/new"),
                   lambda: command(HOST, "put", "times/new", "x"), lambda: command(HOST, "rm", "times/new")):
        os.utime(f"{MOUNT}/times", (1000, 1000))
        change()
        wait_for(lambda: os.stat(f"{MOUNT}/times").st_mtime > 1000, "the directory's time changes")


def context_follows_changes_in_place():
    with open(f"{MOUNT}/context", "wb") as file:
        file.write(b"x" * 100000)
    context = rpc(HOST, "CoordinateGet", "context")["context"]
    with open(f"{MOUNT}/context", "ab") as file:
        file.write(b"more")
    check(rpc(HOST, "CoordinatePut", "context", b"new", {"if_match": context})["outcome"], "CONFLICT",
          "a put over a file that a mount has appended to")


for case in (directory_removed_during_upload, directory_replaced_during_upload, file_removed_during_upload,
             upload_is_invisible_until_complete, small_puts_against_rmdir,
             conditional_writers_have_one_winner, unconditional_writers_do_not_mix, preconditions,
             request_forms, times, context_follows_changes_in_place):
    case()
