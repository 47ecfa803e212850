"""A set in one Redis."""
import json
import socket
import sys

for line in sys.stdin:
    request, server = json.loads(line), None
    try:
        server = socket.create_connection((sys.argv[1], 6379), timeout=0.5).makefile("rwb")
        server.write(f"SADD values {request['value']}\r\n".encode() if request["f"] == "add" else b"SMEMBERS values\r\n")
        server.flush()
        reply = server.readline()
        if reply.startswith(b":"):
            answer = {"type": "ok"}
        elif reply.startswith(b"*"):
            answer = {"type": "ok", "value": [int(server.readline() and server.readline()) for _ in range(int(reply[1:]))]}
        else:
            answer = {"type": "info", "error": reply.decode().strip()}
    except (OSError, ValueError) as error:
        answer = {"type": "info" if server else "fail", "error": str(error)}
    print(json.dumps(answer), flush=True)
