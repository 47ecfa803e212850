"""Lists in rows. The second argument is the isolation level."""
import json
import sys

import pymysql

db = None
for line in sys.stdin:
    steps, is_committing = json.loads(line)["value"], False
    try:
        if not db:
            db = pymysql.connect(host=sys.argv[1], user="test", database="t", connect_timeout=1, read_timeout=2, ssl_disabled=True)
            db.cursor().execute(f"SET SESSION TRANSACTION ISOLATION LEVEL {sys.argv[2]}")
        cursor = db.cursor()
        for step in steps:
            f, key, value = step
            if f == "append":
                cursor.execute("INSERT INTO lists VALUES (%s, %s) ON DUPLICATE KEY UPDATE l = CONCAT(l, ',', %s)", (key, str(value), str(value)))
            else:
                cursor.execute("SELECT l FROM lists WHERE k = %s", (key,))
                row = cursor.fetchone()
                step[2] = [int(v) for v in row[0].split(",")] if row else []
        is_committing = True
        db.commit()
        answer = {"type": "ok", "value": steps}
    except pymysql.Error as error:
        answer = {"type": "info" if is_committing else "fail", "error": str(error)[:100]}
        if db and db.open:
            db.close()
        db = None
    print(json.dumps(answer), flush=True)
