"""An integration test that never retries, and reports as pytest does.

It creates an item with a fixed title in the collection of its first argument, and reads it after the
seconds of the second. Then it deletes the item, unless it has the argument `untidy`.
"""

import _socket
import sys
import time


def call(method, path, expected, body=""):
    peer, answer = _socket.socket(), ""
    peer.connect((b"web", 8000))
    headers = f"Content-Type: application/json\r\nContent-Length: {len(body)}"
    peer.sendall(f"{method} {path} HTTP/1.1\r\n{headers}\r\n\r\n{body}".encode())
    while data := peer.recv(4096):
        answer += data.decode()
    if not answer.endswith(("}", "database")):
        raise ConnectionResetError("the answer is incomplete")
    status = int(answer.split()[1])
    assert status == expected, f"assert {status} == {expected}"
    return answer


def test_notes(path, seconds):
    key = call("POST", path, 201, '{"title": "first"}').split('"id": ')[1].split(",")[0]
    time.sleep(seconds)
    call("GET", f"{path}/{key}", 200)
    if "untidy" not in sys.argv:
        call("DELETE", f"{path}/{key}", 200)


try:
    test_notes(f"/api/{sys.argv[1]}", float(sys.argv[2]))
except (AssertionError, OSError) as error:
    print(f"E   {type(error).__name__}: {error}\nFAILED suite.py::test_notes")
    sys.exit(1)
