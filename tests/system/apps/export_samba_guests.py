"""export_samba_guests.py REVOCATION: guests of Samba. REVOCATION is the shell script that locks laptop7 out."""
import os
import re
import subprocess
import sys

from samba import NTSTATUSError, credentials, ntstatus
from samba.dcerpc import security
from samba.samba3 import libsmb_samba_internal, param

import export_guests as checks
from export_guests import TOP, Refused, refusal

STATUSES = {value: name for name, value in vars(ntstatus).items() if name.startswith("NT_STATUS_")}
SETTINGS = param.get_context()
SETTINGS.load("/etc/samba/smb.conf")


def call(function, *arguments, **options):
    try:
        return function(*arguments, **options)
    except NTSTATUSError as error:
        raise Refused(STATUSES[error.args[0]]) from error


class Guest:
    """Unlike smbclient, Samba's module sends ".." to the server, and never reconnects."""

    def __init__(self, user, password=None, share="guest"):
        self.login = f"{user}%{password or 'password of ' + user}"
        identity = credentials.Credentials()
        identity.guess(SETTINGS)
        identity.set_kerberos_state(credentials.DONT_USE_KERBEROS)
        identity.parse_string(self.login)
        self.connection = call(libsmb_samba_internal.Conn, "10.0.0.1", share, SETTINGS, identity)

    def smbclient(self, command):
        said = subprocess.run(["smbclient", "//10.0.0.1/guest", "-U", self.login, "-c", command], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False).stdout
        if "NT_STATUS_" in said:
            raise Refused(said)
        return said

    def list(self, path):
        return [entry["name"] for entry in call(self.connection.list, path)]

    def read(self, path):
        return call(self.connection.loadfile, path)

    def keep_open(self, path):
        file = self.connection.create(path, ShareAccess=7)
        return lambda: call(self.connection.read, file, 0, 5)

    def create(self, path, data):
        call(self.connection.savefile, path, data)

    overwrite = create

    def link(self, path, name):
        self.smbclient(f"hardlink {path} {name}")

    def change_attributes(self, path):
        self.smbclient(f"utimes {path} -1 -1 2020:01:01-00:00:00 -1")

    def give_to_root(self, path):
        descriptor = security.descriptor()
        descriptor.owner_sid = security.dom_sid("S-1-22-1-0")
        file = call(self.connection.create, path, DesiredAccess=security.SEC_STD_WRITE_OWNER)
        try:
            call(self.connection.set_sd, file, descriptor, security.SECINFO_OWNER)
        finally:
            self.connection.close(file)

    def __getattr__(self, name):  # mkdir, rename and unlink
        return lambda *paths: call(getattr(self.connection, name), *paths)


def check_paths(guest):
    exits = {"relative": "../staff", "absolute": "/mnt/toy/projects/staff",
             "snapshot": "/mnt/toy/.toystore/at/before/projects/staff"}
    for name, target in exits.items():
        os.symlink(target, f"{TOP}/{name}")
        os.symlink(target + "/salaries", f"{TOP}/{name}-file")
    os.symlink("versioned", TOP + "/inside")
    guest.create("versioned", b"old")
    checks.toystore("snapshot", "before")
    guest.create("versioned", b"new")
    version = max(re.findall(r"^@GMT-\S+", guest.smbclient("allinfo versioned"), re.M))
    for start, content in ("", b"new"), (version + "\\", b"old"):
        assert guest.read(start + "versioned") == guest.read(start + "inside") == content
        for directory in *exits, "..\\staff", "directory\\..\\..\\staff":
            assert refusal(guest.list, start + directory), start + directory
            assert refusal(guest.read, start + directory + "\\salaries"), start + directory
        for name in exits:
            assert os.path.isfile(f"{TOP}/{name}-file") and refusal(guest.read, f"{start}{name}-file"), start + name


def main():
    writer, reader = Guest("laptop7"), Guest("laptop8")
    checks.check_stranger(lambda: Guest("laptop7", "wrong"))
    checks.check_stranger(lambda: Guest("alice"))
    Guest("alice", share="files").create("shared", b"hello")
    checks.check_stranger(lambda: Guest("laptop7", share="files"))
    checks.check_read_only(writer, reader)
    checks.check_squashed(writer)
    check_paths(writer)
    checks.check_quota(writer, "DISK_FULL")
    checks.check_revocation(writer, reader, lambda: subprocess.run(["bash", "-ec", sys.argv[1]], check=True))
    checks.check_stranger(lambda: Guest("laptop7"))


main()
