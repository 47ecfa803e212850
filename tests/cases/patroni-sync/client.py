"""Inserts and lists values at the host that accepts writes."""

import json
import sys

import psycopg

db = None
for line in sys.stdin:
    request, answer = json.loads(line), {"type": "ok"}
    try:
        db = db or psycopg.connect(
            "host=pg-1,pg-2 user=test dbname=postgres target_session_attrs=read-write connect_timeout=2 tcp_user_timeout=1000",
            keepalives_idle=1,
            keepalives_interval=1,
            autocommit=True,
        )
        if request["f"] == "add":
            db.execute("insert into t values (%s)", [request["value"]])
        else:
            answer["value"] = [v for (v,) in db.execute("select v from t")]
    except psycopg.Error as error:
        answer, db = {"type": "info", "error": repr(error)[:80]}, db and db.close()
    print(json.dumps(answer), flush=True)
