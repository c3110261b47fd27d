"""failing_relay.py HOST NODE get|list TIME_US [TEXT]: relays RPC connections from HOST to NODE.

Gets or listings of any snapshot before TIME_US fail at once, as if too few replicas had answered.
With TEXT, only those whose key contains it fail, as if all copies were corrupt.
"""
import os
import sys
from typing import Any

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), '..', 'lib'))
from rpc_relay import CORRUPTION, KEY, OP, OUTAGE, TYPE, serve  # noqa: E402

REQUEST_TYPES = {'get': 11, 'list': 12}  # TOYSTORE_GET_AT and TOYSTORE_LIST_AT


def main(host: str, node: str, request: str, time_us: str, text: str = '') -> None:
    def admits(call: list[Any]) -> bool:
        return call[TYPE] != REQUEST_TYPES[request] or call[OP][1] >= int(time_us) or text not in os.fsdecode(call[KEY])

    serve(host, node, admits, CORRUPTION if text else OUTAGE)


if __name__ == '__main__':
    main(*sys.argv[1:])
