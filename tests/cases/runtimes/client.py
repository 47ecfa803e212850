"""Asks every server, and then takes an id from PostgreSQL."""

import json
import socket
import sys

import psycopg2

GET = b"GET /health HTTP/1.0\r\n\r\n"
REQUESTS = {("etcd", 2379): GET, ("zoo", 2181): b"srvr", ("node", 80): GET, ("web", 80): GET}

for _ in sys.stdin:
    try:
        for address, request in REQUESTS.items():
            with socket.create_connection(address, 1) as server:
                server.sendall(request)
                server.makefile("rb").read()
        with psycopg2.connect("host=db user=test dbname=postgres connect_timeout=2") as db, db.cursor() as cursor:
            cursor.execute("select nextval('ids')")
            answer = {"type": "ok", "value": cursor.fetchone()[0]}
    except (OSError, psycopg2.Error) as error:
        answer = {"type": "info", "error": str(error)}
    print(json.dumps(answer), flush=True)
