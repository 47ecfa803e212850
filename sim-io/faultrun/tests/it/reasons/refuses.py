"""A server whose document offers /notes. It refuses each note."""

import json
from http.server import BaseHTTPRequestHandler, HTTPServer

NOTE = {"type": "object", "required": ["title"], "properties": {"title": {"type": "string"}}}
CREATE = {"requestBody": {"content": {"application/json": {"schema": NOTE}}}, "responses": {"201": {}}}
DOCUMENT = {"openapi": "3.0.0", "paths": {"/notes": {"get": {"responses": {"200": {}}}, "post": CREATE}}}
PAGES = {"/openapi.json": DOCUMENT, "/notes": []}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        path = self.path.partition("?")[0]
        self.answer(200 if path in PAGES else 404, PAGES.get(path))

    def do_POST(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.answer(422, {"error": "unknown field"})

    def answer(self, status, value):
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("", 8000), Handler).serve_forever()
