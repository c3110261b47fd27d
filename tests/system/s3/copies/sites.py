"""The two clusters that lib.sh starts."""

import subprocess
import sys

from s3client import Client


class Site:
    def __init__(self, host):
        self.command = ["toystore", "--node", host]
        self.s3 = Client(f"{host}:9000").request
        self.anybody = Client(f"{host}:9000", anonymous=True).request

    def run(self, *arguments, status=0):
        """Returns what the command has printed, on both outputs."""
        result = subprocess.run([*self.command, *arguments], stdin=subprocess.DEVNULL, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert result.returncode == status, f"{arguments}: {result.returncode}: {result.stdout}"
        return result.stdout

    def mirror(self, directory, other, target, *options, status=0):
        return self.run("mirror", directory, "--state", state_file(directory, target), "--",
                        *other.command, "receive", target, *options, status=status)


def state_file(directory, target):
    return f"{directory}-{target}.state".replace("/", "_")


def says(output, *texts):
    for text in texts:
        assert text in output, f"{text!r} is not in {output!r}"


def is_silent(output):
    assert output == "", output


near, far = Site(sys.argv[1]), Site(sys.argv[2])
