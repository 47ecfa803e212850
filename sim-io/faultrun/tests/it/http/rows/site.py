"""A site of forms. Its arguments are a database (`sqlite`, `postgres` or `mysql`), a style, and perhaps `rows=N` and `tables=N`.
With `reads=1`, a second connection reads the teams, and never commits. With `reads=2`, its only connection does.

racy       checks that the name of a team is free, and then stores it
locked     does that under a lock
unchecked  stores any name
closed     refuses every name
bulk       also changes every team
awkward    runs the second part of DATABASE.sql. It exits if the third part shows other rows than it did earlier in that state
"""

import _socket
import _thread
import os
import sys
import time

product, style, *options = sys.argv[1:]
sizes = {name: int(value) for name, value in (it.split("=") for it in options)}
lock = _thread.allocate_lock()
CLIENTS = {
    "postgres": "/usr/lib/postgresql/15/bin/psql -XqAt -v ON_ERROR_STOP=1 -h db -U app shop",
    "mysql": "mysql --no-defaults -BNn --default-character-set=utf8mb4 -h db -u app -pZq7pw4Kx9v shop",
}

if product == "sqlite":
    import _sqlite3

    def sql(text):
        database = _sqlite3.connect("/data/shop", timeout=30, isolation_level=None)
        database.execute("pragma foreign_keys = on")
        rows = [row for statement in text.split(";\n") for row in database.execute(statement)]
        database.close()
        return ["|".join(map(repr, row)) for row in rows]
else:
    from subprocess import PIPE, Popen

    client = Popen(CLIENTS[product].split(), stdin=PIPE, stdout=PIPE, encoding="latin1")
    turn = _thread.allocate_lock()

    def sql(text):
        with turn:
            print(text.rstrip(";\n") + ";\nselect 'end';", file=client.stdin, flush=True)
            return [line.strip() for line in iter(lambda: client.stdout.readline() or os._exit(1), "end\n")]


def install():
    key = "integer primary key" if product == "sqlite" else "serial primary key"
    script = ["begin", f"create table teams (id {key}, name varchar(200))", "create index names on teams (name)"]
    for table in range(sizes.get("tables", 0)):
        script.append(f"create table other{table} (id {key}, title text, body text, owner int, created date)")
    for first in range(0, sizes.get("rows", 0), 1000):
        script.append("insert into teams (name) values " + ",".join(f"('{first + it}')" for it in range(1000)))
    sql(";\n".join(script + ["commit"]))
    if style == "awkward":
        sql(SCHEMA)
    os.mkdir("/data/installed")
    os.sync()


def create(name):
    if style == "closed" or (style != "unchecked" and sql(f"select 1 from teams where name = '{name}'")):
        return 422, "<p>That name is taken.</p>"
    time.sleep(0.02)
    sql(f"insert into teams (name) values ('{name}')")
    if style == "bulk":
        sql("update teams set name = name")
    return 303, ""


states = {}


def check_rows():
    """Each change adds a team with a new name, so the teams say which state the other rows must have."""
    teams = tuple(sorted(sql("select name from teams")))
    rows = sorted(sql(DUMP))
    if states.setdefault(teams, rows) != rows:
        print("wrong rows:", set(rows) ^ set(states[teams]), flush=True)
        os._exit(1)
    if len(teams) > 7:
        print("the teams were not restored", flush=True)
        os._exit(1)
    return len(teams)


def scramble(name):
    group = check_rows()
    sql(CHANGES.replace("$N", str(group)) + f"insert into teams (name) values ('{name} {len(states)}')")
    check_rows()
    return 303, ""


def answer(method, path, body):
    if path not in ("/", "/teams"):
        return 404, "<p>Not found.</p>"
    if method != "POST":
        return 200, '<form method="post" action="/teams"><input name="name" required><button>Save</button></form>'
    name = body.partition("=")[2]
    if style == "racy":
        return create(name)
    with lock:
        return scramble(name) if style == "awkward" else create(name)


def serve(peer):
    def more():
        if data := peer.recv(9999):
            return data.decode("latin1")
        raise ConnectionError

    try:
        data = ""
        while "\r\n\r\n" not in data:
            data += more()
        head, body = data.split("\r\n\r\n", 1)
        while len(body) < int((head.lower().partition("content-length:")[2].split() or [0])[0]):
            body += more()
        status, text = answer(*head.split()[:2], body)
        fields = f"Location: /\r\nContent-Type: text/html\r\nConnection: close\r\nContent-Length: {len(text)}"
        peer.sendall(f"HTTP/1.1 {status} X\r\n{fields}\r\n\r\n{text}".encode())
    except OSError:
        pass
    finally:
        peer.close()


if style == "awkward":
    with open(f"/cluster/{product}.sql", encoding="latin1") as file:
        SCHEMA, CHANGES, DUMP = file.read().split("\n----\n")
if not os.path.exists("/data/installed"):
    install()
if sizes.get("reads") == 2:
    sql("begin; select count(*) from teams")
elif sizes.get("reads"):
    reader = Popen(CLIENTS[product].split(), stdin=PIPE, stdout=PIPE, encoding="latin1")
    print("begin; select count(*) from teams;", file=reader.stdin, flush=True)
    reader.stdout.readline()
listener = _socket.socket()
listener.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
listener.bind(("", 8000))
listener.listen()
while True:
    _thread.start_new_thread(serve, (_socket.socket(2, 1, 0, listener._accept()[0]),))
