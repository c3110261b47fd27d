"""held_relay.py HOST NODE FILE: relays RPC connections from HOST to NODE.

The first request of each connection and its reply pass at once. Later requests wait until FILE exists.
"""
import asyncio
import os
import sys

PORT = 3001
READ_SIZE = 65536
POLL_S = 0.02


async def copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
    while data := await source.read(READ_SIZE):
        sink.write(data)
        await sink.drain()
    sink.close()


async def main(host: str, node: str, release_path: str) -> None:
    async def relay(from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        from_node, to_node = await asyncio.open_connection(node, PORT)
        replies = asyncio.create_task(copy(from_node, to_client))
        to_node.write(await from_client.read(READ_SIZE))
        second_request = await from_client.read(READ_SIZE)
        print("holding", flush=True)
        while not os.path.exists(release_path):
            await asyncio.sleep(POLL_S)
        to_node.write(second_request)
        await asyncio.gather(replies, copy(from_client, to_node))

    server = await asyncio.start_server(relay, host, PORT)
    print("listening", flush=True)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
