"""A web application on port 8000 that syncs each write. It imports little, since every run starts it.

The arguments switch the behavior of the whole server. The words in the name of a collection switch
that of the collection: `/soft-cursor` has soft deletes, and a cursor in its list.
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
PAGE_SIZE = 3
REQUESTS_PER_SESSION = 9

collections, sessions, cache, creates, recent = {}, {}, {}, {}, []


def words_of(name):
    return set(re.split("[/-]", name))


def make_many_calls():
    for _ in range(31_000):
        os.stat("/")


if "large" in OPTIONS:
    make_many_calls()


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
        bug = "back" if not item else "undone" if key in collections.get(name, {}) else "lost"
        if item and "ascii" in OPTIONS and name == "/api/notes" and not item["title"].isascii():
            continue
        if item and "erases-extra" in OPTIONS and name == "/api/notes":
            item["extra"] = None
        if not words_of(name) & {bug, "lost"} and "forgets" not in OPTIONS:
            apply(name, key, item)
        if item and "duplicated" in words_of(name):
            apply(name, -key, {**item, "id": -key})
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
        self.method, self.target, _ = head.split(" ", 2)
        self.path, _, query = self.target.partition("?")
        self.query = pairs(query)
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


def listing(request, words, items):
    """One page of `items`."""
    first = int(request.query.get("from", 0))
    if "page" in words:
        first = (int(request.query.get("page", 1)) - 1) * PAGE_SIZE
    elif "offset" in words:
        first = int(request.query.get("offset", 0))
    elif "cursor" in words:
        first = int(request.query.get("cursor", "c0")[1:])
    elif not words & {"link", "next"}:
        return 200, items[-10:] if "capped" in words else items
    end = first + PAGE_SIZE
    body, link = {"items": items[first:end]}, f"{request.path}?from={end}"
    if end < len(items):
        if "link" in words:
            return 200, body, f'Link: <{link}>; rel="next"'
        if words & {"next", "cursor"}:
            body["next"] = link if "next" in words else f"c{end}"
    return 200, body


def is_visible(words, item):
    age = time.time() - item["time"]
    is_doomed = "expiring" in words or "doomed" in item or "fading" in words and has_crashed
    # A job runs 100 s after midnight, and then every 15 minutes.
    if "cleaned" in words and item["time"] < (time.time() - 100) // 900 * 900 + 40:
        return False
    return not ("queued" in words and age < 0.3 or is_doomed and age > 20)


def read(request, name, key):
    words = words_of(name)
    items = {key: it for key, it in collections.get(name, {}).items() if is_visible(words, it)}
    if key is None:
        return listing(request, words, [it for it in items.values() if "deleted" not in it])
    if key not in items:
        return 401 if "accounts" in words else 404, {"error": "no such item"}
    if "unreadable" in words and items[key]["time"] < started:
        return 500, {"error": "its file is missing"}
    return 200, items[key]


def create(request, name):
    words, items = words_of(name), collections.get(name, {})
    if "unique" in words and any(it["title"] == request.fields["title"] for it in items.values()):
        return 409, {"error": "the title is taken"}
    if "picky" in words:
        return 400, {"error": "choose a zebra first"}
    key = max(items, default=0) + 1 if "reused" in words else time.time_ns() // 1000
    if "wrapping" in words:
        key = creates.get(name, 0) % 8 + 1
    item = {**request.fields, "id": key, "time": time.time()}
    creates[name] = creates.get(name, 0) + 1
    if "leaky" in words and creates[name] % 5 == 0 or "sieve" in words and creates[name] % 3 == 0:
        return 201, item
    if "doubling" in words and creates[name] % 5 == 0:
        store(name, -key, {**item, "id": -key})
    if "recent" in words and len(items) >= 10:
        store(name, min(items), None)
    if "volatile" in words and has_crashed:
        item["doomed"] = True
    # After a crash, the queue forgets some items, as status 202 allows.
    if not (has_crashed and ("dropped" in words or "queued" in words and count % 3 == 0)):
        store(name, key, item)
    if "polling" in words and len(items) == 6 and os.fork() == 0:
        for _ in range(30):
            time.sleep(0.1)
            for _ in range(700):
                os.stat("log")
        os._exit(0)
    if "growing" in words:
        return 200, "-".join(it["title"] for it in collections[name].values())
    if request.is_form:
        return 303, "", f"Location: {name}/{key}"
    return 202 if "queued" in words else 200 if "busy" in words else 201, item


def write(request, name, key):
    words, item = words_of(name), collections.get(name, {}).get(key)
    if "locked" in words and has_run:
        return 500, {"error": "the index has a stale lock"}
    if "busy" in words and has_crashed and count % 3 == 0:
        return 200, {"error": "try again"}
    if key is None:
        if "costly" in words:
            make_many_calls()
        return create(request, name)
    if not item:
        return 404, {"error": "no such item"}
    if request.method == "DELETE":
        store(name, key, {**item, "deleted": True} if "soft" in words else None)
    elif "frozen" not in words:
        store(name, key, {**item, **request.fields})
    return 200, {"error": None}


def collection(request):
    match = re.fullmatch(r"((?:(/api/\w+)/(\d+)|/api)/[a-z-]+)(?:/(-?\d+))?", request.path)
    if not match or match[2] and int(match[3]) not in collections.get(match[2], {}):
        return 404, {"error": "no such path"}
    name, key = match[1], match[4] and int(match[4])
    if request.method != "GET":
        return write(request, name, key)
    if "cached" not in words_of(name) or cache.get(request.target, [0])[0] < time.time():
        cache[request.target] = time.time() + 5, read(request, name, key)
    return cache[request.target][1]


def form(request, action, inputs):
    csrf = request.cookies.get("csrf", f"c{count}")
    search = '<form action="/search"><input name="q"></form>'
    inputs += f'<input type="hidden" name="csrf" value="{csrf}">'
    page = f'{search}<form method="post" action="{action}">{inputs}</form>'
    return 200, page, f"Set-Cookie: csrf={csrf}; Path=/"


def log_in(request):
    if "few-logins" in OPTIONS and len(sessions) > 3:
        return 429, "", "Retry-After: 3600"
    has_user = "signup" not in OPTIONS or "users" in collections
    if has_user and request.fields.get("password") == PASSWORD:
        token = f"t0ken{time.time_ns()}"
        sessions[token] = 1000 if "few-logins" in OPTIONS else REQUESTS_PER_SESSION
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


def is_throttled(requests, seconds):
    recent[:] = [moment for moment in recent if moment > time.time() - seconds]
    if len(recent) >= requests:
        return True
    recent.append(time.time())
    return False


def reaches_database():
    """Nothing ever connects again. With `workers`, that concerns one request of four."""
    try:
        return "workers" in OPTIONS and count % 4 or database.send(b"ping\n") and receive(database)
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
    if is_below("fails:", request) or is_below("chokes:", request) and creates:
        return 500, "no such table"
    for status in [409, 422]:
        if f"{request.method}:{status}" in OPTIONS:
            return status, {"error": "not this one"}
    if is_below("drops:", request) or has_run and is_below("breaks:", request):
        return 404, {"error": "no such path"}
    if is_below("moves:", request) and request.path != "/app":
        return 302, "", "Location: /app"
    if "wizard" in OPTIONS and not has_run and request.path == "/":
        return 302, "", "Location: /install"
    if request.path == "/install":
        return form(request, "/install", '<input name="site">')
    if "fatal" in OPTIONS:
        return 200, "Fatal error: Uncaught exception"
    if "old-schema" in OPTIONS and os.path.exists("/schema/2"):
        return 500, "no such column"
    if "fragile" in OPTIONS and has_run:
        return 500, "the table exists already"
    if "strict" in OPTIONS and request.method != "GET":
        if recent and time.time() - recent[-1] < 100:
            return 429, ""
        recent.append(time.time())
    if "limit" in OPTIONS and is_throttled(20, 3):
        return (429, "", "Retry-After: 3") if "retry-after" in OPTIONS else (429, "")
    if "hourly" in OPTIONS and is_throttled(40, 3600):
        return 429, ""
    if has_crashed and ("throttles" in OPTIONS or "throttles-writes" in OPTIONS and request.method != "GET"):
        return 429, ""
    if request.is_form and request.fields.pop("csrf", "") != request.cookies.get("csrf"):
        return 403, "wrong CSRF field"
    if "cookies" in OPTIONS and "old" in request.cookies:
        return 400, {"error": "this cookie is not for this request"}
    if "cookies" in OPTIONS and request.path == "/login":
        rules = ["Path=/ab", "Path=/; Expires=Tue, 01 Jan 2019 00:00:00 GMT", "Path=/log; Max-Age=60"]
        return 200, {}, *(f"Set-Cookie: old=1; {rule}" for rule in rules)
    if "installer" in OPTIONS:
        return form(request, "/install", '<input name="site">')
    if request.path == "/signup":
        store("users", "ann", True)
        return 201, {}
    if request.path == "/login":
        return log_in(request)
    if request.path == "/docs" and "swagger-ui" in OPTIONS:
        return 200, "<script>SwaggerUIBundle({url: '/v7/schema'})</script>"
    places = {"document": "/openapi.json", "under-docs": "/docs/openapi.json", "swagger-ui": "/v7/schema"}
    if request.path in map(places.get, OPTIONS):
        with open("/cluster/openapi.json") as file:
            return 200, json.load(file)
    return refusal(request) or page(request) or collection(request)


def page(request):
    if request.path == "/":
        return 200, "".join(f'<a href="/{it}">{it}</a>' for it in ["about", "admin", "logout"])
    if request.path == "/new":
        return form(request, "/api/posts", '<input name="title">')
    if request.path == "/about" and "statistics" in OPTIONS:
        return 200, {"ok": count, "error": int(has_crashed)}
    if request.path == "/about" and has_crashed:
        if "error-page" in OPTIONS:
            return 200, "<title>Database error</title>"
        if "redirect" in OPTIONS:
            return 302, "", "Location: /new"
        if "media-type" in OPTIONS:
            return 200, {}
    if request.path in ["/about", "/admin", "/logout", "/unlinked", "/app"]:
        return 200, f"<p>request {count}</p>"
    return None


def encoded(status, body, *headers):
    media_type, text = (
        ("text/html", body) if isinstance(body, str) else ("application/json", json.dumps(body))
    )
    length = f"Content-Length: {len(text)}"
    if "cut-off" in OPTIONS and has_crashed and "<p>" in text:
        text = text[:-1]
    if "chunked" in OPTIONS:
        # Each marker is split between chunks.
        text = "".join(f"{len(part):x}\r\n{part}\r\n" for part in re.findall(".{0,7}", text))
        length = "Transfer-Encoding: chunked"
    head = [f"HTTP/1.1 {status} Status", f"Content-Type: {media_type}", "Connection: close", length]
    return "\r\n".join([*head, *headers, "", text]).encode()


log, started, count = os.open("log", os.O_RDWR | os.O_CREAT | os.O_APPEND), time.time(), 0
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
