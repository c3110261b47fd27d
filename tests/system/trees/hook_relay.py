"""hook_relay.py HOST NODE COMMAND PATTERN...: relays RPC connections from HOST to NODE.

Awaits a request whose key matches the first pattern, then one for the second, and so on. The last of these requests
waits for the shell command, and fails if the command does. $HOOK_ERROR may give the message of that failure.
"""
import fnmatch
import os
import subprocess
import sys
from typing import Any

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), '..', 'lib'))
from rpc_relay import KEY, OUTAGE, serve  # noqa: E402


def main(host: str, node: str, command: str, *patterns: str) -> None:
    awaited = list(patterns)

    def admits(call: list[Any]) -> bool:
        if not awaited or not fnmatch.fnmatchcase(os.fsdecode(call[KEY]), awaited[0]):
            return True
        awaited.pop(0)
        return bool(awaited) or subprocess.call(command, shell=True) == 0

    serve(host, node, admits, OUTAGE | {'message': os.environ.get('HOOK_ERROR', OUTAGE['message'])})


if __name__ == '__main__':
    main(*sys.argv[1:])
