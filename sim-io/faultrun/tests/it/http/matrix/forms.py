"""How the styles of `server.py` write notes, lists and answers."""

import json

from store import STYLE


def shown(key, fields):
    if STYLE == "json-api":
        return {"type": "notes", "id": str(key), "attributes": fields}
    return {**fields, "id": key}


def single(note):
    return {"data": note} if STYLE == "json-api" else note


def listing(notes):
    if STYLE == "map-list":
        return {str(note["id"]): note for note in notes}
    return {"total": len(notes), "items": notes} if STYLE == "list-envelope" else single(notes)


def encoded(status, body, *headers):
    is_text = isinstance(body, str)
    data = (body if is_text else json.dumps(body)).encode()
    head = [
        f"HTTP/1.1 {status} Status",
        "Content-Type: " + ("text/html" if is_text else "application/json"),
        *headers,
    ]

    if data and STYLE == "chunked":
        parts = [data[at : at + 50] for at in range(0, len(data), 50)]
        data = b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in [*parts, b""])
        head.append("Transfer-Encoding: chunked")
    else:
        head.append(f"Content-Length: {len(data)}")
    return "\r\n".join([*head, "", ""]).encode() + data
