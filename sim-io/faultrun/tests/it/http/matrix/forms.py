"""How the styles of `server.py` write notes, lists and answers."""

import json
import os
import time
import zlib

from document import LINKED, NOTES, PAGING
from store import STYLE

PAGE_SIZE = 5


def shown(key, fields, age, view):
    note = dict(fields)
    for name in ["title", "text"]:
        if note.get(name) and STYLE == "capitals":
            note[name] = note[name].upper()
    if STYLE == "markup" and note["text"]:
        note["text"] = f"<p>{note['text']}</p>"
    if STYLE == "renamed":
        note["heading"] = note.pop("title")
    if STYLE == "text-price" and note["price"] is not None:
        note["price"] = f"{note['price']:.2f}"
    if STYLE == "ageing-price" and age > 30:
        note["price"] = 1 + int(age)
    if STYLE == "summary-list" and view == "list":
        note = {"title": note["title"], "text": ""}
    if STYLE == "no-city":
        note.pop("city", None)
    if STYLE == "counters":
        note |= {"age": age, "now": time.time(), "worker": os.getpid(), "etag": os.urandom(4).hex()}
    if STYLE == "json-api":
        return {"type": "notes", "id": str(key), "attributes": note}
    if STYLE == "hal":
        return {**note, "_links": {"self": {"href": f"http://web:8000/notes/{key}"}}}
    return {**note, "_id" if STYLE == "underscore-id" else "id": key}


def single(note):
    if STYLE == "result-200":
        return {"success": True, "result": note}
    return {"data": note} if STYLE in ["envelope", "json-api"] else note


def listing(notes, query):
    """Returns the status, the body, and any headers."""
    if STYLE in [*PAGING, *LINKED]:
        return page(notes, query)
    if STYLE == "map-list":
        return 200, {str(note["id"]): note for note in notes}
    if STYLE == "json-lines":
        return 200, "".join(json.dumps(note) + "\n" for note in notes)
    if STYLE == "sorted-by-title":
        notes.sort(key=lambda note: note["title"] or "", reverse=True)
    notes = {"newest-first": notes[::-1], "capped": notes[-10:]}.get(STYLE, notes)
    return 200, {"total": len(notes), "items": notes} if STYLE == "list-envelope" else single(notes)


def page(notes, query):
    given = query.get(PAGING.get(STYLE, "from"), "").removeprefix("c")
    first = int(given or 0)
    if STYLE.startswith("page"):
        first = max(first - (STYLE == "page"), 0) * PAGE_SIZE
    end = first + PAGE_SIZE
    has_more, notes = end < len(notes), notes[first:end]
    link = f"{NOTES}?from={end}" if has_more else None
    cursor = f"c{end}" if has_more else None

    if STYLE in ["link", "partial-206"]:
        status = 206 if STYLE == "partial-206" and has_more else 200
        return status, notes, *[f'Link: <{link}>; rel="next"'] * has_more
    return 200, {
        "cursor": {"items": notes, "meta": {"next_cursor": cursor}},
        "end-cursor": {"nodes": notes, "pageInfo": {"hasNextPage": has_more, "endCursor": cursor}},
        "next-url": {"results": notes, "next": link and f"http://web:8000{link}"},
        "https-next": {"results": notes, "next": link and f"https://notes.example{link}"},
        "hal": {"_embedded": {"notes": notes}, "_links": {"next": {"href": link}} if link else {}},
        "odata": {"value": notes, "@odata.nextLink": link},
    }.get(STYLE, notes)


def encoded(request_headers, status, body, *headers):
    is_text = isinstance(body, str)
    data = (body if is_text else json.dumps(body)).encode()
    head = [
        f"HTTP/1.1 {status} Status",
        "Content-Type: " + ("text/html" if is_text else "application/json"),
        *headers,
    ]

    if data and STYLE == "byte-order-mark":
        data = b"\xef\xbb\xbf" + data
    if data and STYLE == "gzip" and "gzip" in request_headers.get("accept-encoding", "gzip"):
        data, head = zlib.compress(data, wbits=31), [*head, "Content-Encoding: gzip"]
    if data and STYLE == "forced-deflate":
        data, head = zlib.compress(data), [*head, "Content-Encoding: deflate"]
    if data and STYLE == "chunked":
        parts = [data[at : at + 50] for at in range(0, len(data), 50)]
        data = b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in [*parts, b""])
        head.append("Transfer-Encoding: chunked")
    elif STYLE != "until-close":
        head.append(f"Content-Length: {len(data)}")
    return "\r\n".join([*head, "", ""]).encode() + data
