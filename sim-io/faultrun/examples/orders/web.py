"""PUT /orders/ID accepts an order, and can be repeated. GET /shipped lists the orders that the worker has shipped."""

import json
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from stores import ERRORS, queue, sql


def accept(order: int) -> None:
    is_new = sql("insert into orders values (%s) on conflict do nothing returning id", order)
    if is_new:
        queue.lpush("waiting", order)


class Handler(BaseHTTPRequestHandler):
    def do_PUT(self) -> None:
        self.answer(lambda: accept(int(self.path.removeprefix("/orders/"))))

    def do_GET(self) -> None:
        self.answer(lambda: sql("select id from orders where is_shipped"))

    def answer(self, work: Callable[[], object]) -> None:
        try:
            status, body = 200, json.dumps(work()).encode()
        except ERRORS as error:
            self.log_message("%s failed: %s", self.path, error)
            status, body = 503, b""
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
