"""Passes each request to serve.py or serve.js."""
import socket
import sys

for line in sys.stdin:
    outcome = "fail"
    try:
        with socket.create_connection((sys.argv[1].encode(), 7000), timeout=1) as server:
            outcome = "info"
            server.sendall(line.encode())
            answer = server.makefile().readline()
        if not answer.endswith("\n"):
            raise ConnectionResetError
    except OSError as error:
        answer = f'{{"type": "{outcome}", "error": "{type(error).__name__}"}}\n'
    print(answer, end="", flush=True)
