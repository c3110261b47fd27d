"""archive.py DIRECTORIES FILES [BYTES]: writes a tar file with that many files in each directory."""
import os
import sys
import tarfile

directories, files, size = [*map(int, sys.argv[1:]), 100][:3]
output = sys.stdout.buffer
for directory in range(directories):
    member = tarfile.TarInfo(f"d{directory}")
    member.type, member.mode = tarfile.DIRTYPE, 0o755
    output.write(member.tobuf(tarfile.USTAR_FORMAT))
    for file in range(files):
        member = tarfile.TarInfo(f"d{directory}/f{file}")
        member.size = size
        output.write(member.tobuf(tarfile.USTAR_FORMAT) + os.urandom(size) + bytes(-size % tarfile.BLOCKSIZE))
output.write(bytes(2 * tarfile.BLOCKSIZE))
