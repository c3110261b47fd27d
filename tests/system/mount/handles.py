"""handles.py take|open MOUNT FILE: handles of all that is in a mount, as an NFS server keeps them, and
what they lead to: a line for each, with the path that it had when it was taken."""
import ctypes
import os
import pickle
import sys

libc = ctypes.CDLL(None, use_errno=True)
AT_FDCWD, SIZE_MAX = -100, 128


class Handle(ctypes.Structure):
    _fields_ = [("size", ctypes.c_uint), ("type", ctypes.c_int), ("bytes", ctypes.c_ubyte * SIZE_MAX)]


def checked(result, path):
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), path)
    return result


def take(path):
    handle, mount = Handle(size=SIZE_MAX), ctypes.c_int()
    checked(libc.name_to_handle_at(AT_FDCWD, path.encode(), ctypes.byref(handle), ctypes.byref(mount), 0), path)
    return bytes(handle)


def content(top, path, handle):
    """What a file contains, or the names in a directory."""
    try:
        found = checked(libc.open_by_handle_at(top, ctypes.byref(Handle.from_buffer_copy(handle)), os.O_RDONLY), path)
    except OSError as error:
        return error.strerror
    try:
        if os.path.isdir(f"/proc/self/fd/{found}"):
            return "/".join(sorted(os.listdir(found)))
        return f"{os.fstat(found).st_size}:{os.read(found, 20).decode().strip()}"
    finally:
        os.close(found)


def main(what, mount, kept):
    if what == "take":
        paths = [os.path.join(at, name) for at, directories, files in os.walk(mount) for name in directories + files]
        handles = {os.path.relpath(path, mount): take(path) for path in paths}
        with open(kept, "wb") as file:
            pickle.dump(handles, file)
        return
    with open(kept, "rb") as file:
        handles = pickle.load(file)
    top = os.open(mount, os.O_RDONLY)
    for path in sorted(handles):
        print(path, content(top, path, handles[path]))


if __name__ == "__main__":
    main(*sys.argv[1:])
