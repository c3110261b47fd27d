"""sqlite_load.py create DATABASE JOURNAL: makes the database.

sqlite_load.py write DATABASE JOURNAL WRITER ROWS ACKNOWLEDGED: commits rows, one a transaction,
and notes in the file ACKNOWLEDGED, which is on no mount, the number of each that was committed.

sqlite_load.py check DATABASE ACKNOWLEDGED...: the database is whole and has every row that was
noted, and no other but, of each writer, the one that it was killed in. Says what is missing; exit
status 1 when something is."""
import os
import random
import sqlite3
import sys
import time


def payload(writer, row):
    return f'{writer}/{row} ' * (1 + row * 37 % 400)  # rows of some bytes and of several pages


def patiently(database, statement):
    """Until nobody else is at it. SQLite's own waiting sleeps longer each time, and starves some."""
    end = time.monotonic() + 30
    while True:
        try:
            return database.execute(statement)
        except sqlite3.OperationalError as error:
            if 'locked' not in str(error) or time.monotonic() > end:
                raise
        time.sleep(random.uniform(0, 0.005))


def connect(path, journal):
    database = sqlite3.connect(path, timeout=0.01, isolation_level=None)
    # A change to or from WAL needs the database alone, and is refused at once when it is not.
    mode = patiently(database, 'PRAGMA journal_mode').fetchone()[0]
    if journal and mode != journal:
        mode = patiently(database, f'PRAGMA journal_mode={journal}').fetchone()[0]
        if mode != journal:
            sys.exit(f'journal mode {mode} instead of {journal}')
    database.execute('PRAGMA synchronous=FULL')
    return database


def write(path, journal, writer, rows, acknowledged):
    database = connect(path, journal)
    with open(acknowledged, 'a') as notes:
        for row in range(int(rows)):
            try:
                patiently(database, 'BEGIN IMMEDIATE')
                database.execute('INSERT INTO t VALUES (?, ?, ?)', (writer, row, payload(writer, row)))
                database.execute('UPDATE sums SET rows = rows + 1')
                patiently(database, 'COMMIT')
            except sqlite3.Error as error:
                sys.exit(f'writer {writer}, row {row}: {error}')
            notes.write(f'{row}\n')
            notes.flush()


def check(path, acknowledged):
    database = connect(path, None)
    found = {}
    for writer, row, text in database.execute('SELECT writer, row, text FROM t'):
        found.setdefault(writer, set()).add(row)
        if text != payload(writer, row):
            yield f'row {row} of {writer} has another text'
    for name in acknowledged:
        writer = os.path.basename(name)
        with open(name) as notes:
            noted = {int(line) for line in notes}
        there = found.pop(writer, set())
        if noted - there:
            yield f'{len(noted - there)} of {len(noted)} committed rows of {writer} are missing: ' \
                  f'{sorted(noted - there)[:8]}'
        if not there - noted <= {len(noted)}:
            yield f'rows of {writer} that were not committed: {sorted(there - noted)[:8]}'
    if found:
        yield f'rows of unknown writers: {list(found)}'
    count, total = database.execute('SELECT (SELECT count(*) FROM t), rows FROM sums').fetchone()
    if count != total:
        yield f'{count} rows, and a sum of {total}: half of a transaction'
    answer = database.execute('PRAGMA integrity_check').fetchall()
    if answer != [('ok',)]:
        yield f'integrity_check: {answer[:3]}'


def main(what, path, *arguments):
    if what == 'create':
        database = connect(path, arguments[0])
        database.executescript('BEGIN; CREATE TABLE t (writer, row, text, PRIMARY KEY (writer, row));'
                               'CREATE TABLE sums (rows); INSERT INTO sums VALUES (0); COMMIT')
    elif what == 'write':
        write(path, *arguments)
    else:
        try:
            wrong = list(check(path, arguments))
        except sqlite3.Error as error:
            wrong = [f'it cannot be read: {error}']
        print('\n'.join(wrong))
        sys.exit(1 if wrong else 0)


main(*sys.argv[1:])
