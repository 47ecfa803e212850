"""A set as the subjects of the messages in a JetStream stream."""
import json
import os
import socket
import sys

server = None


def connect():
    global server, inbox
    server = socket.create_connection((sys.argv[1], 4222), timeout=1).makefile("rwb")
    inbox = f"inbox.{os.urandom(8).hex()}"  # late answers to other connections do not reach it
    server.write(f'CONNECT {{"verbose":false}}\r\nSUB {inbox} 1\r\n'.encode())


def request(subject, message):
    body = json.dumps(message)
    server.write(f"PUB {subject} {inbox} {len(body)}\r\n{body}\r\n".encode())
    server.flush()
    while line := server.readline():
        if line.startswith(b"PING"):
            server.write(b"PONG\r\n")
            server.flush()
        elif line.startswith(b"MSG"):
            answer = json.loads(server.readline())
            if "error" in answer:
                raise OSError(answer["error"]["description"])
            return answer
    raise OSError("connection closed")


def call(f, value=None):
    if f == "add":
        request(f"values.{value}", value)
        return {"type": "ok"}
    info = request("$JS.API.STREAM.INFO.values", {"subjects_filter": "values.*"})
    if not info["cluster"].get("leader"):
        raise OSError("no leader")
    return {"type": "ok", "value": [int(subject[7:]) for subject in info["state"].get("subjects", [])]}


if sys.argv[2:] == ["setup"]:
    connect()
    stream = {"name": "values", "subjects": ["values.*"], "num_replicas": 3, "storage": "file"}
    sys.exit(not request("$JS.API.STREAM.CREATE.values", stream))
for line in sys.stdin:
    try:
        server or connect()
        answer = call(**json.loads(line))
    except (OSError, ValueError) as error:
        # Without a connection, nothing was sent.
        answer, server = {"type": "info" if server else "fail", "error": str(error)}, None
    print(json.dumps(answer), flush=True)
