"""export_nfs_guests.py CONFIGURATION SERVER_PID: NFS guests, on libnfs."""
import ctypes
import ctypes.util
import os
import pathlib
import re
import signal
import sys

import export_guests as checks
import handles
from export_guests import TOP, Refused, refusal


class Entry(ctypes.Structure):
    _fields_ = [("next", ctypes.c_void_p), ("name", ctypes.c_char_p)]


class Handle(ctypes.Structure):
    _fields_ = [("size", ctypes.c_int), ("data", ctypes.c_void_p)]


library = ctypes.CDLL(ctypes.util.find_library("nfs"))
library.nfs_init_context.restype = ctypes.c_void_p
library.nfs_get_error.restype = ctypes.c_char_p
library.nfs_readdir.restype = ctypes.POINTER(Entry)
library.nfs_get_rootfh.restype = ctypes.POINTER(Handle)


class Guest:
    """A connection to an address of the loopback device also comes from that address."""

    def __init__(self, address, uid=0):
        self.context = ctypes.c_void_p(library.nfs_init_context())
        for setting, value in {"version": 4, "uid": uid, "gid": uid, "dircache": 0}.items():
            getattr(library, "nfs_set_" + setting)(self.context, value)
        library.nfs4_set_client_name(self.context, f"{address} {self.context.value}".encode())
        self.call("mount", address.encode(), "guest")

    def call(self, name, *arguments):
        arguments = [b"/" + each.encode() if isinstance(each, str) else each for each in arguments]
        result = getattr(library, "nfs_" + name)(self.context, *arguments)
        if result < 0:
            raise Refused(f"{name}: {library.nfs_get_error(self.context)}")
        return result

    def open(self, call, *arguments):
        file = ctypes.c_void_p()
        self.call(call, *arguments, ctypes.byref(file))
        return file

    def list(self, path):
        directory, names = self.open("opendir", path), []
        while entry := library.nfs_readdir(self.context, directory):
            names.append(entry.contents.name.decode())
        return names

    def read_open(self, file):
        data = ctypes.create_string_buffer(100)
        size = self.call("pread", file, ctypes.c_uint64(0), ctypes.c_uint64(len(data)), data)
        return data.raw[:size]

    def keep_open(self, path):
        file = self.open("open", path, os.O_RDONLY)
        return lambda: self.read_open(file)

    def read(self, path):
        file = self.open("open", path, os.O_RDONLY)
        data = self.read_open(file)
        self.call("close", file)
        return data

    def write_and_close(self, file, data):
        for at in range(0, len(data), 2048):  # libnfs 4 cannot encode larger writes for NFSv4
            piece = data[at:at + 2048]
            self.call("pwrite", file, ctypes.c_uint64(at), ctypes.c_uint64(len(piece)), piece)
        self.call("close", file)

    def create(self, path, data):
        self.write_and_close(self.open("create", path, os.O_WRONLY | os.O_EXCL, 0o644), data)

    def overwrite(self, path, data):
        self.write_and_close(self.open("open", path, os.O_WRONLY), data)

    def change_attributes(self, path):
        self.call("chmod", path, 0o640)

    def give_to_root(self, path):
        self.call("chown", path, 0, 0)

    def __getattr__(self, name):  # mkdir, link, rename and unlink
        return lambda *paths: self.call(name, *paths)


def guest_at(kernel_handle):
    """Returns a guest whose paths start at this handle of the server's kernel."""
    guest = Guest("10.8.0.7")
    root = library.nfs_get_rootfh(guest.context).contents
    offset = ctypes.string_at(root.data, root.size).index(handles.take("/srv/guest")[8:20])
    ctypes.memmove(root.data + offset, kernel_handle[8:20], 12)
    return guest


def check_handles(writer):
    writer.mkdir("project")
    writer.create("project/notes", b"notes")
    inside = guest_at(handles.take("/srv/guest/project"))
    assert inside.read("notes") == b"notes"
    read_open = writer.keep_open("project/notes")
    os.rename(TOP + "/project", "/mnt/toy/projects/staff/project")
    assert read_open() == b"notes"
    assert "STALE" in refusal(inside.read, "notes")
    assert "STALE" in refusal(guest_at(handles.take("/mnt/toy")).read, "projects/staff/salaries")
    os.rename(TOP, "/mnt/toy/renamed")
    assert writer.read("shared") == b"hello"
    os.rename("/mnt/toy/renamed", TOP)


def revoke():
    configuration = pathlib.Path(sys.argv[1])
    configuration.write_text(re.sub(r".*CLIENT.*10\.8\.0\.7.*\n", "", configuration.read_text()))
    os.kill(int(sys.argv[2]), signal.SIGHUP)


def main():
    writer, reader = Guest("10.8.0.7"), Guest("10.8.0.8")
    checks.check_stranger(lambda: Guest("10.8.0.99", 2000))
    checks.check_read_only(writer, reader)
    for uid in 0, os.stat(TOP + "/private").st_uid:
        checks.check_squashed(Guest("10.8.0.7", uid))
    check_handles(writer)
    checks.check_quota(Guest("10.8.0.7"), "DQUOT")
    checks.check_revocation(writer, reader, revoke)
    checks.check_stranger(lambda: Guest("10.8.0.7"))


main()
