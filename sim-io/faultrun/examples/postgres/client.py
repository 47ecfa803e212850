"""Lists in rows of PostgreSQL. The second argument is the isolation level."""
import json
import sys

import psycopg2

APPEND = "INSERT INTO lists VALUES (%s, %s) ON CONFLICT (key) DO UPDATE SET list = lists.list || excluded.list"


def connect():
    return psycopg2.connect(
        host=sys.argv[1], user="test", dbname="postgres", connect_timeout=2, tcp_user_timeout=1000,
        keepalives_idle=1, keepalives_interval=1,
    )


def transact(cursor, steps):
    cursor.execute(f"SET TRANSACTION ISOLATION LEVEL {sys.argv[2]}")
    for step in steps:
        f, key, value = step
        if f == "append":
            cursor.execute(APPEND, (key, [value]))
        else:
            cursor.execute("SELECT list FROM lists WHERE key = %s", (key,))
            step[2] = (cursor.fetchone() or [[]])[0]


if sys.argv[2] == "setup":
    with connect() as db:
        db.cursor().execute("CREATE TABLE IF NOT EXISTS lists (key int PRIMARY KEY, list int[])")
    sys.exit()
db = None
for line in sys.stdin:
    steps, is_committing = json.loads(line)["value"], False
    try:
        db = db or connect()
        transact(db.cursor(), steps)
        is_committing = True
        db.commit()
        answer = {"type": "ok", "value": steps}
    except psycopg2.extensions.TransactionRollbackError as error:
        answer = {"type": "fail", "error": str(error).splitlines()[0]}
        try:
            db.rollback()
        except psycopg2.Error:
            db = None
    except psycopg2.Error as error:
        answer, db = {"type": "info" if is_committing else "fail", "error": str(error).splitlines()[0]}, None
    print(json.dumps(answer), flush=True)
