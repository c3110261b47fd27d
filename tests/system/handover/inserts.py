"""inserts.py DATABASE STOP_FILE: commits rows with a rollback journal until the file exists, and prints their number.
Each row has the next number, so two writers that held the lock at once would show."""
import os
import sqlite3
import sys
import time

database = sqlite3.connect(sys.argv[1], timeout=120, isolation_level=None)
count = 0
while count == 0 or not os.path.exists(sys.argv[2]):
    database.execute("begin immediate")
    database.execute("insert into t select ?, coalesce(max(n), 0) + 1 from t", (sys.argv[1],))
    database.execute("commit")
    count += 1
    time.sleep(0.05)
print(count)
