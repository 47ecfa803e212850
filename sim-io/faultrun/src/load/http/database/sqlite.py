# Stands in for the command `sqlite3` on a host that has only Python.
import _sqlite3
import sys

database = _sqlite3.connect(sys.argv[1], timeout=10, isolation_level=None)
statement = b""
for line in sys.stdin.buffer:
    statement += line
    if line == b";--faultrun\n":
        try:
            rows = database.execute(statement.decode()).fetchall()
            print("".join(",".join(it or "" for it in row) + "\n" for row in rows), end="", flush=True)
        except _sqlite3.Error as error:
            print("Error:", error, file=sys.stderr, flush=True)
        statement = b""
database.close()
