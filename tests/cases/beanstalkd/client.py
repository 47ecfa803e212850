"""A set of jobs. Each add also puts and deletes a job in another tube, so that the log has something to compact."""
import json
import socket
import sys


def connect():
    return socket.create_connection((sys.argv[1].encode(), 11300), timeout=1).makefile("rwb")


def call(server, command, *expected):
    server.write(command.encode() + b"\r\n")
    server.flush()
    line = server.readline().decode()
    if not line.endswith("\n") or not line.startswith(expected):
        raise OSError(line or "connection closed")
    return line.split()


def add(value):
    with connect() as server:
        call(server, "use other", "USING")
        job = call(server, "put 0 0 60 200\r\n" + "x" * 200, "INSERTED")[1]
        call(server, f"delete {job}", "DELETED")
        call(server, "use default", "USING")
        call(server, f"put 0 0 60 8\r\n{value:8}", "INSERTED")


def read():
    """Looks at each id up to that of a new job, since reserving would hide jobs from other readers."""
    with connect() as server:
        call(server, "use other", "USING")
        last = int(call(server, "put 0 0 60 1\r\nx", "INSERTED")[1])
        call(server, f"delete {last}", "DELETED")
        server.write("".join(f"peek {job}\r\n" for job in range(1, last)).encode() + b"list-tube-used\r\n")
        server.flush()
        values = []
        while not (line := server.readline()).startswith(b"USING"):
            if not line:
                raise OSError("connection closed")
            if line.startswith(b"FOUND") and b"x" not in (body := server.readline()):
                values.append(int(body))
        return values


for line in sys.stdin:
    request = json.loads(line)
    try:
        answer = {"type": "ok", "value": add(request["value"]) if request["f"] == "add" else read()}
    except (OSError, ValueError) as error:
        answer = {"type": "fail" if isinstance(error, ConnectionRefusedError) else "info", "error": str(error)[:200]}
    print(json.dumps(answer), flush=True)
