"""A web application on port 8000 that syncs each write. It imports little, since every run starts it.

The arguments switch the behavior of the whole server. The words in the name of a collection switch
that of the collection: `/api/lost` loses its items in a restart.
"""

import _signal
import _socket
import json
import os
import re
import sys
import time

OPTIONS = set(sys.argv[1:])
PASSWORD = "Zq7pw4Kx9v"
BASIC = "YW5uOlpxN3B3NEt4OXY="
REQUESTS_PER_SESSION = 9

collections, sessions, created, limited = {}, {}, [], []


def words_of(name):
    return set(re.split("[/-]", name))


if "large" in OPTIONS:
    for _ in range(31_000):
        os.stat("/")


def apply(name, key, item):
    items = collections.setdefault(name, {})
    if item:
        items[key] = item
    else:
        items.pop(key, None)


def store(name, key, item):
    # The line breaks keep a record apart from one that a power loss has torn.
    os.write(log, f"\n{json.dumps([name, key, item])}\n".encode())
    os.fsync(log)
    apply(name, key, item)


def recover():
    """Reads the log, with the bugs that the names of collections ask for."""
    for line in filter(None, os.read(log, 1 << 20).split(b"\n")):
        try:
            name, key, item = json.loads(line)
        except ValueError:
            continue
        if "lost" not in words_of(name) and "forgets" not in OPTIONS:
            apply(name, key, item)
    os.fsync(log)
    os.fsync(os.open(".", os.O_RDONLY))


def stop(*_):
    store("process", "running", None)
    os._exit(0)


class Request:
    def __init__(self, peer):
        data = b""
        while b"\r\n\r\n" not in data:
            data += receive(peer)
        head, body = data.decode("latin-1").split("\r\n\r\n", 1)
        self.method, target, _ = head.split(" ", 2)
        self.path = target.partition("?")[0]
        self.headers = {name.lower(): text for name, text in re.findall(r"\n(.*?): ([^\r]*)", head)}
        self.cookies = pairs(self.headers.get("cookie", ""))
        while len(body) < int(self.headers.get("content-length", 0)):
            body += receive(peer).decode("latin-1")
        media_type = self.headers.get("content-type", "")
        self.is_form = "urlencoded" in media_type
        if body and "json" in media_type:
            self.fields = json.loads(body.encode("latin-1"))
        elif "multipart" in media_type:
            self.fields = dict(re.findall(r'filename="(.*?)".*?\r\n\r\n(.*?)\r\n--', body, re.DOTALL))
        else:
            self.fields = pairs(body) if self.is_form else {"text": body}


def receive(peer):
    data = peer.recv(65536)
    if not data:
        raise ConnectionResetError("the peer has closed the connection")
    return data


def pairs(text):
    return dict(re.findall(r"(\w+)=([^&;]*)", text))


def read(name, key):
    items = collections.get(name, {})
    if key is None:
        return 200, list(items.values())
    return (200, items[key]) if key in items else (404, {"error": "no such item"})


def create(request, name):
    words, items = words_of(name), collections.get(name, {})
    if "unique" in words and any(it["title"] == request.fields["title"] for it in items.values()):
        return 409, {"error": "the title is taken"}
    key = time.time_ns() // 1000
    item = {**request.fields, "id": key, "time": time.time()}
    created.append(key)
    if not (has_crashed and "dropped" in words):
        store(name, key, item)
    if request.is_form:
        return 303, "", f"Location: {name}/{key}"
    return 201, item


def write(request, name, key):
    words, item = words_of(name), collections.get(name, {}).get(key)
    if "locked" in words and has_run:
        return 500, {"error": "the index has a stale lock"}
    if key is None:
        return create(request, name)
    if not item:
        return 404, {"error": "no such item"}
    store(name, key, None if request.method == "DELETE" else {**item, **request.fields})
    return 200, {"error": None}


def collection(request):
    match = re.fullmatch(r"((?:(/api/\w+)/(\d+)|/api)/[a-z-]+)(?:/(\d+))?", request.path)
    if not match or match[2] and int(match[3]) not in collections.get(match[2], {}):
        return 404, {"error": "no such path"}
    name, key = match[1], match[4] and int(match[4])
    return read(name, key) if request.method == "GET" else write(request, name, key)


def form(request, action, inputs):
    csrf = request.cookies.get("csrf", f"c{count}")
    search = '<form action="/search"><input name="q"></form>'
    inputs += f'<input type="hidden" name="csrf" value="{csrf}">'
    page = f'{search}<form method="post" action="{action}">{inputs}</form>'
    return 200, page, f"Set-Cookie: csrf={csrf}; Path=/"


def log_in(request):
    has_user = "signup" not in OPTIONS or "users" in collections
    if has_user and request.fields.get("password") == PASSWORD:
        token = f"t0ken{time.time_ns()}"
        sessions[token] = REQUESTS_PER_SESSION
        if "form" in OPTIONS:
            return 303, "", "Location: /", f"Set-Cookie: session={token}; Path=/"
        return 200, {"access_token": token}
    if "form" in OPTIONS:
        return form(request, "/login", '<input name="user"><input type="password" name="password">')
    return 401, {"error": "wrong password"}


def use_session(token):
    sessions[token] = sessions.get(token, 0) - 1
    return sessions[token] >= 0


def refusal(request):
    """The answer to a request without the login that it needs."""
    authorization = request.headers.get("authorization", "")
    token = request.headers.get("x-auth") if "x-auth" in OPTIONS else authorization[len("Bearer ") :]
    if "form" in OPTIONS and not use_session(request.cookies.get("session")):
        return 302, "", "Location: /login"
    missing = {
        "token": not use_session(token),
        "basic": authorization != f"Basic {BASIC}",
        "key": request.headers.get("x-api-key") != PASSWORD,
        "host": request.headers.get("host") != "shop.test",
    }
    return (401, {"error": "log in first"}) if any(map(missing.get, OPTIONS)) else None


def reaches_database():
    """Nothing ever connects again."""
    try:
        return database.send(b"ping\n") and receive(database)
    except OSError:
        return False


def is_below(option, request):
    """Whether an option such as `drops:/about` concerns this request."""
    return any(request.path.startswith(it[len(option) :]) for it in OPTIONS if it.startswith(option))


def answer(request):
    """Returns the status, the body, and any headers."""
    if "failing" in OPTIONS or "database" in OPTIONS and not reaches_database():
        return 500, "no database"
    if is_below("calls-out:", request):
        try:
            _socket.gethostbyname("rates.invalid")
        except OSError:
            return 500, "no exchange rates"
    if is_below("fails:", request) or is_below("chokes:", request) and created:
        return 500, "no such table"
    if is_below("drops:", request) or has_run and is_below("breaks:", request):
        return 404, {"error": "no such path"}
    if "old-schema" in OPTIONS and os.path.exists("/schema/2"):
        return 500, "no such column"
    if "fragile" in OPTIONS and has_run:
        return 500, "the table exists already"
    if "strict" in OPTIONS and request.method != "GET":
        if limited and time.time() - limited[-1] < 100:
            return 429, ""
        limited.append(time.time())
    if request.is_form and request.fields.pop("csrf", "") != request.cookies.get("csrf"):
        return 403, "wrong CSRF field"
    if "installer" in OPTIONS:
        return form(request, "/install", '<input name="site">')
    if request.path == "/signup":
        store("users", "ann", True)
        return 201, {}
    if request.path == "/login":
        return log_in(request)
    if request.path == "/openapi.json" and "document" in OPTIONS:
        with open("/cluster/openapi.json") as file:
            return 200, json.load(file)
    return refusal(request) or page(request) or collection(request)


def page(request):
    if request.path == "/":
        return 200, "".join(f'<a href="/{it}">{it}</a>' for it in ["about", "admin", "logout"])
    if request.path == "/new":
        return form(request, "/api/posts", '<input name="title">')
    if request.path in ["/about", "/admin", "/logout", "/unlinked"]:
        return 200, f"<p>request {count}</p>"
    return None


def encoded(status, body, *headers):
    media_type, text = (
        ("text/html", body) if isinstance(body, str) else ("application/json", json.dumps(body))
    )
    length = f"Content-Length: {len(text)}"
    head = [f"HTTP/1.1 {status} Status", f"Content-Type: {media_type}", "Connection: close", length]
    return "\r\n".join([*head, *headers, "", text]).encode()


log, count = os.open("log", os.O_RDWR | os.O_CREAT | os.O_APPEND), 0
recover()
has_run, has_crashed = "process" in collections, bool(collections.get("process"))
if "only-migrates" in OPTIONS and not has_run:
    sys.exit("no table to migrate")
store("process", "running", True)
_signal.signal(_signal.SIGTERM, stop)
while "database" in OPTIONS and (database := _socket.socket()).connect_ex((b"db", 5432)):
    time.sleep(0.1)
port = 9100 if "metrics" in OPTIONS and os.fork() == 0 else 8000
listener = _socket.socket()
listener.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
listener.bind(("", port))
listener.listen()
while True:
    peer = _socket.socket(_socket.AF_INET, _socket.SOCK_STREAM, 0, listener._accept()[0])
    count += 1
    try:
        peer.settimeout(5)
        peer.sendall(encoded(*answer(Request(peer))))
    except OSError:
        pass
    peer.close()
