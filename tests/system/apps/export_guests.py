"""The checks that guests of NFS and of Samba must both pass. A guest's calls raise Refused if they fail."""
import os
import subprocess
import threading
import time

TOP = "/mnt/toy/projects/guest"


class Refused(Exception):
    pass


def refusal(call, *arguments):
    """Returns the server's error, or "" if the call succeeds."""
    try:
        call(*arguments)
    except Refused as error:
        return str(error)
    return ""


def toystore(*arguments):
    subprocess.run(["toystore", "--node", "10.0.0.1", *arguments], check=True)


def check_stranger(connect):
    assert refusal(lambda: connect().list(""))
    assert refusal(lambda: connect().read("shared"))
    assert refusal(lambda: connect().create("by-stranger", b"x"))
    assert "by-stranger" not in os.listdir(TOP)


def check_read_only(writer, reader):
    """The writer repeats each call, which shows that only the access type has refused it."""
    def state():
        return {entry.name: entry.stat().st_ctime_ns for entry in os.scandir(TOP)}

    writer.create("file", b"first")
    assert reader.read("file") == b"first" and "file" in reader.list("")
    for call, *arguments in [("create", "new", b"x"), ("overwrite", "file", b"other"), ("mkdir", "directory"),
                             ("link", "file", "link"), ("change_attributes", "file"), ("rename", "new", "renamed"),
                             ("unlink", "renamed")]:
        before = state()
        assert refusal(getattr(reader, call), *arguments), call
        assert state() == before, call
        getattr(writer, call)(*arguments)
        assert state() != before, call


def check_squashed(guest):
    assert guest.read("shared") == b"hello"
    assert "ACCESS" in refusal(guest.read, "private")
    guest.create("owned", b"x")
    refusal(guest.give_to_root, "owned")
    made, top = os.stat(TOP + "/owned"), os.stat(TOP)
    assert (made.st_uid, made.st_gid) == (top.st_uid, top.st_gid) and made.st_uid != 0, made
    guest.unlink("owned")


def check_quota(guest, expected):
    toystore("quota", "projects/guest", "1M")
    for number in range(300):
        error = refusal(guest.create, f"filler{number}", os.urandom(100000))
        if error:
            break
        time.sleep(0.1)
    assert expected in error, error


def check_revocation(guest, other, revoke):
    """Both guests have a file open, and the other one keeps calling."""
    read_open, read_other = guest.keep_open("shared"), other.keep_open("shared")

    def check_other():
        # With libnfs, all opens of a file share one state, so closing "shared" here would also end read_other.
        assert other.read("file") == b"other" and read_other() == b"hello"

    assert read_open() == b"hello"
    check_other()
    revoker = threading.Thread(target=revoke)
    deadline = time.monotonic() + 10
    revoker.start()
    while revoker.is_alive() or not refusal(read_open):
        assert time.monotonic() < deadline, "the guest still reads"
        check_other()
    check_stranger(lambda: guest)
    check_other()
