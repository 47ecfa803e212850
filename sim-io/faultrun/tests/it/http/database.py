"""Echoes `ping` on the port of its first argument. Other input ends it, or with `stores` its next start."""

import _socket
import os
import sys

if os.path.exists("garbage"):
    sys.exit("the stored commands are invalid")
listener = _socket.socket()
listener.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
listener.bind(("", int(sys.argv[1])))
listener.listen()
while True:
    peer, _ = listener._accept()
    try:
        while data := os.read(peer, 4096):
            if data not in b"ping\n":
                if "stores" not in sys.argv:
                    sys.exit("invalid command")
                os.close(os.open("garbage", os.O_CREAT))
            os.write(peer, data)
    except OSError:
        pass
    os.close(peer)
