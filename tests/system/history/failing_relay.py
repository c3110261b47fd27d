"""failing_relay.py HOST NODE get|list TIME_US: relays RPC connections from HOST to NODE.

Gets or listings of any snapshot before TIME_US fail at once, as if too few replicas had answered.
"""
import os
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), '..', 'lib'))
from rpc_relay import OP, TYPE, serve  # noqa: E402

REQUEST_TYPES = {'get': 11, 'list': 12}  # TOYSTORE_GET_AT and TOYSTORE_LIST_AT


def main(host: str, node: str, request: str, time_us: str) -> None:
    serve(host, node, lambda call: call[TYPE] != REQUEST_TYPES[request] or call[OP][1] >= int(time_us))


if __name__ == '__main__':
    main(*sys.argv[1:])
