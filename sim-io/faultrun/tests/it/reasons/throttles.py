"""A server with one page. Once it has been killed, it answers each request with status 429."""

from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

marker = Path("/started")
status = 429 if marker.exists() else 200
marker.touch()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()


HTTPServer(("", 8000), Handler).serve_forever()
