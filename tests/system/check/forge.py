"""forge.py HOST ACTION PATH: damages a test's store behind the back of the file layer.

name      deletes the directory entry, and leaves what it refers to
unlink    likewise, but notes the removal there, as a mount does before its cleanup
loss      records a loss whose cause is PATH
copy      lists an unfinished copy to PATH with the id 00000000000000ab, as its only entry, in the trash list
range     retires the sessions of today, and of PATH days before and after it
alias     gives the directory a further name, which is a fourth argument
record    deletes the file record, and leaves its name
chunk     deletes a chunk of the file, also from the snapshots
page      likewise the first page that the record names, which may be an index page
paged     likewise a chunk that only an extent page names
stray     stores a chunk of the file that its record does not name
annex     deletes all files of the only annex whose name begins with PATH, such as lists or versions
version   deletes a chunk of each large file in that annex
hidden    changes nothing, and prints the entries of the internal directory PATH
key       changes nothing, and prints the key of a chunk of the file
gone      changes nothing, and succeeds if the chunk with the key PATH does not exist
"""
import os
import socket
import struct
import sys
import time

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), '..', 'lib'))
from register_load import pack, unpack

GET, PUT, LIST, STORE, FETCH = 0, 1, 2, 3, 4
DELETE, DIRECTORY, INTERNAL = 2, 3, 6
NOT_FOUND = 1
NO_OP = [bytes(12), 0]
EXTENT_SIZE = 48
INDEXED = 3  # the first format of a record with trees of pages
PAGE_MARK = b'\xff'  # ends the header of every page but an extent leaf
SMALL_MAX = 32 << 10
SIZE = 4  # its place among the attributes

host, action, path, *alias = sys.argv[1:]
connection = socket.create_connection((host, 3001), 30)
stream = connection.makefile('rb')


def request(method, parameters):
    connection.sendall(pack([0, 1, method, parameters]))
    _, _, error, result = unpack(stream)
    if action == 'gone' and method == 'Call':
        sys.exit(0 if error is None and result[0] == NOT_FOUND else f'forge.py: {path} may exist')
    if error is not None or result[0] != 0:
        sys.exit(f'forge.py: {method} failed: {error or result}')
    return result


def submit(kind, key, change=0, value=b'', time_us=0, directory=None, extra=b''):
    """`directory` has the attributes of a directory to put."""
    return request('Call', [kind, os.fsencode(key), 0, time_us, 0, NO_OP, 0, [], change,
                            DIRECTORY if directory else INTERNAL, directory or [0] * 9 + [NO_OP],
                            value, extra, 0, True, False, [], 1, 0, False, []])


def names(prefix):
    return [os.fsdecode(entry[0]) for entry in submit(LIST, prefix)[5]]


def call(kind, key, change=0, value=b'', time_us=0):
    """Returns the attributes and the value of the first version in the reply, if it has one."""
    versions = submit(kind, key, change, value, time_us)[4]
    return versions[0][2:4] if versions else None


def file_id(key):
    session, sequence = call(GET, key)[0][9]
    return f'{session.hex()}{sequence:016x}'


def without_times(attributes):
    """pack() has only numbers of 32 bits."""
    return attributes[:6] + [0] * 3 + attributes[9:]


def key_of(whole):
    key, *below = whole.split('/')
    for name in below:
        key = f'.toystore/dirs/{file_id(key)}/{name}'
    return key


def part_name(row):
    return f'{row[:12].hex()}-{struct.unpack("<Q", row[12:20])[0]:016x}'


def extents_and_pages(record):
    names, extents = struct.unpack('<HI', record[2:8])
    at = 45 if record[0] >= INDEXED else 36
    for _ in range(names):
        at += 2 + struct.unpack('<H', record[at:at + 2])[0]
    return record[at:at + extents * EXTENT_SIZE], record[at + extents * EXTENT_SIZE:]


def first_leaf(file, rows):
    """Returns the extents of the first leaf below these rows of pages."""
    page = call(FETCH, f'.toystore/pages/{file}/{part_name(rows)}')[1]
    return first_leaf(file, page[8:]) if page[7:8] == PAGE_MARK else page


def damage_annex_entry(key):
    file = file_id(key)
    record = call(GET, f'.toystore/files/{file}') if path.startswith('versions') else None
    if action == 'annex':
        call(PUT, key, DELETE)
        if record:
            call(PUT, f'.toystore/files/{file}', DELETE)
    elif record[0][SIZE] > SMALL_MAX:
        extents = extents_and_pages(record[1])[0]
        call(STORE, f'.toystore/chunks/{file}/{part_name(extents[16:])}', DELETE, time_us=1)


def main():
    request('Hello', [1, 255, b'', b'', 0, os.urandom(12), 0])  # any protocol version
    if action == 'hidden':
        print(*names(path))
        return
    if action == 'gone':
        submit(FETCH, path)
    if action == 'range':
        today = int(time.time()) // 86400
        call(PUT, f'.toystore/sessions/{"f" * 16}{today - int(path):04x}{today + int(path):04x}', value=b'forge')
        return
    if action == 'loss':
        call(PUT, '.toystore/config/losses', value=pack([1, [[1, 1, 1, 1, path, 'n1', 'forged', '']]]))
        return
    if action == 'copy':
        call(PUT, '.toystore/config/trash', value=pack([0xab, 1, 1, 1, 0, 0, path, '']))
        return
    if action in ('annex', 'version'):
        annex, = (name for name in names('.toystore/dirs/' + '0' * 40) if name.startswith(path))
        prefix = '.toystore/dirs/' + annex.partition('-')[2]
        for name in names(prefix):
            damage_annex_entry(f'{prefix}/{name}')
        return
    key = key_of(path)
    if action == 'alias':
        submit(PUT, key_of(*alias), directory=without_times(call(GET, key)[0]))
        return
    if action == 'name':
        call(PUT, key, DELETE)
        return
    if action == 'unlink':
        session, sequence = call(GET, key)[0][9]
        submit(PUT, key, DELETE, extra=b'\x01' + session + struct.pack('<QH', sequence | 1 << 63, 0))
        return
    file = file_id(key)
    if action == 'record':
        call(PUT, f'.toystore/files/{file}', DELETE)
        return
    extents, pages = extents_and_pages(call(GET, f'.toystore/files/{file}')[1])
    if action == 'key':
        print(f'.toystore/chunks/{file}/{part_name(extents[16:])}')
    elif action == 'stray':
        call(STORE, f'.toystore/chunks/{file}/{part_name(os.urandom(12) + struct.pack("<Q", 1))}',
             value=os.urandom(100000))
    elif action == 'page':
        call(STORE, f'.toystore/pages/{file}/{part_name(pages)}', DELETE, time_us=1)
    else:
        if action == 'paged':
            extents = first_leaf(file, pages)
        call(STORE, f'.toystore/chunks/{file}/{part_name(extents[16:])}', DELETE, time_us=1)


main()
