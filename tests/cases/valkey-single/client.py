"""A set in one key."""
import json
import socket
import sys


def reply(server):
    line = server.readline().decode()
    if not line.endswith("\r\n") or line[0] == "-":
        raise OSError(line or "connection closed")
    if line[0] == "*":
        return [reply(server) for _ in range(int(line[1:]))]
    return int(reply(server)) if line[0] == "$" else line


def call(command):
    with socket.create_connection((sys.argv[1].encode(), 6379), timeout=1) as server:
        server.sendall(command.encode() + b"\r\n")
        return reply(server.makefile("rb"))


def add(value):
    call(f"SADD s {value}")


def read():
    return call("SMEMBERS s")


for line in sys.stdin:
    request = json.loads(line)
    try:
        answer = {"type": "ok", "value": add(request["value"]) if request["f"] == "add" else read()}
    except (OSError, ValueError) as error:
        answer = {"type": "fail" if isinstance(error, ConnectionRefusedError) else "info", "error": str(error)[:200]}
    print(json.dumps(answer), flush=True)
