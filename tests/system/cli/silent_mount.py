"""silent_mount.py DIRECTORY: mounts a FUSE file system of type toystore that reads requests and never answers them.

Unlike with a stopped process, whose requests stay unread, the callers cannot be killed until this program ends."""
import os
import struct
import subprocess
import sys

device = os.open("/dev/fuse", os.O_RDWR)
subprocess.run(["mount", "-i", "-t", "fuse.toystore", "-o", f"fd={device},rootmode=40000,user_id=0,group_id=0",
                "silent", sys.argv[1]], pass_fds=[device], check=True)
(unique,) = struct.unpack_from("=Q", os.read(device, 1 << 20), 8)  # of FUSE_INIT
reply = struct.pack("=II56x", 7, 31)  # the protocol version, and no features
os.write(device, struct.pack("=IiQ", 16 + len(reply), 0, unique) + reply)
print("mounted", flush=True)
while os.read(device, 1 << 20):
    pass
