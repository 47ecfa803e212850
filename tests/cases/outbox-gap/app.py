"""Writers fill an outbox. A relay copies what lies after its cursor: a row id, or a finished transaction."""

import json
import sys
import time

import psycopg

NEW = {
    "id": "select id, value from outbox where id > %s order by 1",
    "tx": "select tx::text::bigint, value from outbox where tx > %s::text::xid8 and tx < pg_snapshot_xmin(pg_current_snapshot()) order by 1",
}
db = None


def transaction(steps, *arguments):
    global db
    try:
        db = db or psycopg.connect("host=db user=test dbname=postgres connect_timeout=2 tcp_user_timeout=1000 keepalives_idle=30 keepalives_interval=5")
        value = steps(*arguments)
        db.commit()
        return {"type": "ok", "value": value}
    except psycopg.Error as error:
        db = db and db.close()
        return {"type": "info", "error": repr(error)[:80]}


def relay():
    for position, value in db.execute(NEW[sys.argv[2]], db.execute("select position from progress for update").fetchone()).fetchall():
        db.execute("insert into delivered values (%s) on conflict do nothing", [value])
        db.execute("update progress set position = %s", [position])


def submit(value):
    db.execute("insert into outbox (value) values (%s)", [value])


def read():
    return [value for (value,) in db.execute("select value from delivered")]


while sys.argv[1] == "relay":
    transaction(relay)
    time.sleep(0.1)
for line in sys.stdin:
    request = json.loads(line)
    answer = transaction(read) if request["f"] == "read" else transaction(submit, request["value"])
    print(json.dumps(answer), flush=True)
