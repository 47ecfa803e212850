"""A web application on port 8000. `/health` succeeds if the servers in DATABASE_URL and REDIS_HOST answer, if set."""

import os
import socket
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg2


def ask_servers():
    if url := os.environ.get("DATABASE_URL"):
        with closing(psycopg2.connect(url, connect_timeout=2)) as database:
            database.cursor().execute("SELECT 1")
    if host := os.environ.get("REDIS_HOST"):
        with socket.create_connection((host, 6379), timeout=2) as redis:
            redis.sendall(b"INCR visits\r\n")
            if not redis.recv(100).startswith(b":"):
                raise ConnectionError("Redis is not ready")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        try:
            if self.path == "/health":
                ask_servers()
        except (OSError, psycopg2.Error) as error:
            self.send_error(503, explain=str(error))
        else:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b"ok\n")


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
