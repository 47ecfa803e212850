"""Lists every charge. A repeated idempotency key is charged once."""

import json
import socketserver

charges = {}


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        request = json.loads(self.rfile.readline())
        if request["f"] != "read":
            charges[request.get("key") or object()] = request["value"]
        self.wfile.write(json.dumps(list(charges.values())).encode() + b"\n")


socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
