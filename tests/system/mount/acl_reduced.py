"""acl_reduced.py WITH WITHOUT NODE: a mount without -o acl grants no more than an ACL does, and a
chmod or copy through it widens nothing. WITH and WITHOUT are two mounts of the cluster of NODE."""
import os
import stat
import subprocess
import sys
import time

WITH, WITHOUT, NODE = sys.argv[1:]
OWNER, NAMED, COLLEAGUE, STRANGER, GROUP = 1000, 1001, 1002, 1003, 1500
SHARED = f"u::rw,u:{NAMED}:rw,g::-,m::rw,o::-"
failures = 0


def expect(what: str, got: object, wanted: object) -> None:
    global failures
    if got != wanted:
        print(f"{what}: {got}, not {wanted}")
        failures += 1


def sh(command: str, directory: str) -> None:
    subprocess.run(command, shell=True, cwd=directory, check=True)
    time.sleep(0.06)  # the other kernel may still have the attributes


def make(name: str, acl: str, command: str = "echo secret >") -> None:
    sh(f"{command} {name} && chown {OWNER}:{GROUP} {name} && setfacl --set {acl} {name}", WITH)


def mode(path: str) -> str:
    return f"{stat.S_IMODE(os.stat(path).st_mode):o}"


def rights(user: int, path: str) -> str:
    """Returns what the kernel lets `user` do, such as "rw"."""
    child = os.fork()
    if child == 0:
        os.setgroups([GROUP] if user == COLLEAGUE else [])
        os.setgid(user)
        os.setuid(user)
        os._exit(os.access(path, os.R_OK) + 2 * os.access(path, os.W_OK))
    return ("", "r", "w", "rw")[os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])]


def enforced(name: str) -> list[str]:
    return [rights(user, f"{WITH}/{name}") for user in (NAMED, COLLEAGUE, STRANGER)]


def check_shown_modes() -> None:
    sh("mkdir shown", WITH)
    cases = {"file": (SHARED, "echo secret >", "600"),
             "large": (SHARED, "head -c 200000 /dev/urandom >", "600"),
             "dir": (f"u::rwx,u:{NAMED}:rwx,g::rx,o::-", "mkdir", "750"),
             "denied_user": (f"u::rw,u:{NAMED}:-,g::r,o::r", "echo >", "600"),
             "denied_group": (f"u::rw,g::r,g:{NAMED}:-,o::r", "echo >", "640")}
    cases.update({f"fifo{i}": (SHARED, "mkfifo", "600") for i in range(3)})
    for name, (acl, command, _) in cases.items():
        make(f"shown/{name}", acl, command)
    subprocess.run(["toystore", "--node", NODE, "snapshot", "acls"], check=True,
                   stdout=subprocess.DEVNULL)
    wanted = {name: case[2] for name, case in cases.items()}
    for top in (f"{WITHOUT}/shown", f"{WITHOUT}/.toystore/at/acls/shown"):
        with os.scandir(top) as entries:
            listed = {entry.name: mode(entry.path) for entry in entries}
        expect(f"the listing of {top}", listed, wanted)
        expect(f"the modes in {top}", {name: mode(f"{top}/{name}") for name in cases}, wanted)
        expect(f"the group's rights in {top}", rights(COLLEAGUE, f"{top}/file"), "")
        expect(f"a denied user's rights in {top}", rights(NAMED, f"{top}/denied_user"), "")
    expect("the mode with -o acl", mode(f"{WITH}/shown/file"), "660")
    with open(f"{WITHOUT}/shown/file", "ab", buffering=0) as file:
        file.write(b"unpublished")
        expect("a file with unpublished writes", mode(file.name), "600")
    sh("ln file link && mv fifo0 moved && ln fifo1 linked_fifo", f"{WITHOUT}/shown")
    for name in ("file", "link", "moved", "linked_fifo"):
        expect(f"{name} after a link or rename", mode(f"{WITHOUT}/shown/{name}"), "600")


def check_changes() -> None:
    """Each case has the mode shown afterwards, and the rights of NAMED, COLLEAGUE and STRANGER."""
    readable = f"u::rw,u:{NAMED}:rw,g::r,m::rw,o::-"
    masked = f"u::rw,u:{NAMED}:rw,g::r,m::-,o::-"
    denied = f"u::rw,u:{NAMED}:-,g::r,m::r,o::r"
    cases = [(SHARED, "chmod u+x f", "700", ["", "", ""]),
             (SHARED, "chmod 600 f", "600", ["", "", ""]),
             (SHARED, "chmod -R g+r .", "640", ["r", "r", ""]),
             (SHARED, "chmod a-w f", "400", ["", "", ""]),
             (SHARED, f"chown {OWNER} f && echo more >>f", "600", ["rw", "", ""]),
             (readable, "chmod 600 f", "600", ["", "", ""]),
             (readable, "chmod 644 f", "644", ["r", "r", "r"]),
             (masked, "chmod u+x f", "700", ["", "", ""]),
             (masked, "chmod 640 f", "640", ["", "r", ""]),
             (denied, "chmod 600 f", "600", ["", "", ""]),
             (denied, "chmod 604 f", "600", ["", "", "r"])]
    for copy in ("cp -p f g", "cp -a f g", "cp f g", "sed -i s/s/S/ f && mv f g"):
        cases.append((SHARED, f"{copy} && mv g f", "600", ["", "", ""]))
        cases.append((denied, f"{copy} && mv g f", "600", ["", "", ""]))
    for i, (acl, command, shown, wanted) in enumerate(cases):
        os.mkdir(f"{WITH}/{i}")
        make(f"{i}/f", acl)
        sh(command, f"{WITHOUT}/{i}")
        expect(f"{acl}, {command}", (mode(f"{WITHOUT}/{i}/f"), enforced(f"{i}/f")), (shown, wanted))


def check_default_acl() -> None:
    sh(f"mkdir team && chgrp {GROUP} team && chmod g+s team", WITH)
    make("team/private", "u::rw,g::r,o::-")
    sh(f"setfacl -d --set u::rwx,u:{NAMED}:rwx,g::-,o::- team", WITH)
    sh("umask 002 && echo >new && umask 077 && echo >own && sed -i s/s/S/ private",
       f"{WITHOUT}/team")
    for name, shown, wanted in (("new", "600", ["rw", "", ""]), ("own", "600", ["", "", ""]),
                                ("private", "640", ["", "r", ""])):
        expect(f"{name} below a default ACL",
               (mode(f"{WITHOUT}/team/{name}"), enforced(f"team/{name}")), (shown, wanted))


os.umask(0o022)
check_shown_modes()
check_changes()
check_default_acl()
sys.exit(failures > 0)
