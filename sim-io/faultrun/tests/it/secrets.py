"""A server with a login that repeats its secrets in many encodings. Its notes are lost at a restart."""

import base64
import html
import json
import os
import shlex
import socket
from urllib.parse import parse_qs, quote, quote_plus

ENCODERS = [
    str,
    repr,
    quote,
    quote_plus,
    html.escape,
    json.dumps,
    shlex.quote,
    lambda text: repr(text.encode()),
    lambda text: text.replace("'", "''"),
    lambda text: text.encode("ascii", "xmlcharrefreplace").decode(),
    lambda text: json.dumps(json.dumps(text)),
    lambda text: json.dumps(quote(text)).replace("/", "\\/"),
    lambda text: html.escape(json.dumps(text)),
    lambda text: quote_plus(quote_plus(text)),
    lambda text: quote_plus(json.dumps(text)),
    lambda text: text.encode().hex(),
    lambda text: base64.urlsafe_b64encode(text.encode()).decode(),
]
PASSWORD = os.environ["ADMIN_PASSWORD"]
TOKEN, REFRESH, COOKIE = ("Zq9" + str(digit) * 12 for digit in range(3))
notes = []


def answer(method, path, body):
    if path == "/login":
        assert parse_qs(body)["password"] == [PASSWORD]
        print("issued", TOKEN, REFRESH, COOKIE, flush=True)
        return {"ticket": TOKEN, "refresh_token": REFRESH}
    if method == "POST":
        notes.append({"id": len(notes), "by": f"{TOKEN} {COOKIE} {quote(PASSWORD)}", PASSWORD: 1, **json.loads(body)})
        return notes[-1]
    return notes


for name, value in os.environ.items():
    if name.startswith("FUZZ") or name == "CONTROL":
        print(*(encode(value) for encode in ENCODERS), sep="\n", flush=True)

listener = socket.create_server(("", 8000))
while True:
    with listener.accept()[0] as peer, peer.makefile("rb") as stream:
        try:
            method, path, _ = stream.readline().decode().split()
            head = dict(line.decode().lower().split(": ", 1) for line in iter(stream.readline, b"\r\n"))
            text = json.dumps(answer(method, path, stream.read(int(head.get("content-length", 0))).decode()))
            peer.sendall(f"HTTP/1.0 200 OK\r\nSet-Cookie: session={COOKIE}\r\n\r\n{text}".encode())
        except (OSError, ValueError):
            pass
