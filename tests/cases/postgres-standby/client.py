"""A set in a table. Adds go to the primary, reads to the given host."""
import json
import sys

import psycopg2

open_ = {}


def run(host, *query):
    if host not in open_:
        open_[host] = psycopg2.connect(
            host=host, user="test", dbname="postgres", connect_timeout=2, tcp_user_timeout=1000,
            keepalives_idle=1, keepalives_interval=1,
        )
        open_[host].autocommit = True
    cursor = open_[host].cursor()
    cursor.execute(*query)
    return cursor


if sys.argv[2:] == ["setup"]:
    run("primary", "CREATE TABLE IF NOT EXISTS s (v int PRIMARY KEY)")
    sys.exit()
for line in sys.stdin:
    r = json.loads(line)
    try:
        if r["f"] == "add":
            run("primary", "INSERT INTO s VALUES (%s)", (r["value"],))
            answer = {"type": "info" if open_["primary"].notices else "ok"}  # a warning says that the standby may lack it
            del open_["primary"].notices[:]
        else:
            answer = {"type": "ok", "value": [v for v, in run(sys.argv[1], "SELECT v FROM s")]}
    except psycopg2.Error as error:
        answer, open_ = {"type": "info", "error": str(error)[:100]}, {}
    print(json.dumps(answer), flush=True)
