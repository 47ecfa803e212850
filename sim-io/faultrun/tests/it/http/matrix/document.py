"""The OpenAPI document of `server.py`, and its check of bodies."""

import re

from store import STYLE

TEXT, INTEGER = {"type": "string"}, {"type": "integer"}
PAGING = {"page": "page", "page-zero": "page", "offset": "skip", "cursor": "cursor", "end-cursor": "after"}
LINKED = ["link", "next-url", "https-next", "hal", "odata", "partial-206"]
LOGINS = [
    "sign-up",
    "email-login",
    "token-400",
    "token-prefix",
    "cookie-login",
    "basic-login",
    "admin-account",
]
WITH_AUTHOR = ["foreign-key", "default-parent"]
NOTES = "/books/b7/notes" if STYLE == "existing-parent" else "/notes"

PRICE, is_price = {
    "pattern": ({**TEXT, "pattern": "^[A-Z]{3}-\\d+$"}, lambda it: re.fullmatch(r"[A-Z]{3}-\d+", it)),
    "fraction": ({"type": "number", "exclusiveMinimum": 0, "exclusiveMaximum": 1}, lambda it: 0 < it < 1),
    "pair": (
        {"type": "array", "minItems": 2, "uniqueItems": True, "items": INTEGER},
        lambda it: len({*it}) > 1,
    ),
    "ipv4": ({**TEXT, "format": "ipv4"}, lambda it: re.fullmatch(r"(\d+\.){3}\d+", it)),
    "undocumented": (INTEGER, lambda it: it > 10),
}.get(STYLE, (INTEGER, lambda it: isinstance(it, int)))

FIELDS = (
    {"price": PRICE} if STYLE == "numbers" else {"title": TEXT, "text": TEXT, "price": PRICE, "city": TEXT}
)
if STYLE in WITH_AUTHOR:
    FIELDS["author_id"] = INTEGER
REQUIRED = [name for name in FIELDS if name != "city"]


def mistakes(body):
    """In the form of FastAPI."""
    found = {name: "Field required" for name in REQUIRED if name not in body}
    if not found and not is_price(body["price"]):
        found["price"] = "Input should be greater than 10" if STYLE == "undocumented" else "No"
    if body.get("author_id", 41) != 41:
        found["author_id"] = "No such user"
    return [{"loc": ["body", name], "msg": message} for name, message in found.items()]


def taking(schema):
    return {"requestBody": {"content": {"application/json": {"schema": schema}}}}


def with_fields(fields, required=None):
    return {"type": "object", "properties": fields, "required": required or list(fields)}


def paths_of_notes():
    schema = with_fields(FIELDS, REQUIRED)
    if STYLE == "json-api":
        schema = with_fields({"data": with_fields({"type": {"enum": ["notes"]}, "attributes": schema})})
    write = taking(schema)

    parameters = [{"in": "query", "name": PAGING[STYLE]}] if STYLE in PAGING else []
    if STYLE == "default-parent":
        parameters.append({"in": "query", "name": "user_id"})
    whole = {"post": write, "get": {"parameters": parameters}}
    single = {"get": {}, "put" if STYLE in ["whole-put", "client-id"] else "patch": write, "delete": {}}
    if STYLE in [*PAGING, *LINKED, "list-only"]:
        del single["get"]
    for style, operations, method in [
        ("read-only", whole, "get"),
        ("client-id", whole, "post"),
        ("no-update", single, "patch"),
        ("no-delete", single, "delete"),
    ]:
        if style == STYLE:
            del operations[method]

    path = NOTES.replace("b7", "{book}")
    return {path: whole, path + "/{id}": single}


def document():
    paths, schemes = paths_of_notes(), {}
    if STYLE == "existing-parent":
        paths["/books"] = {"get": {}}
    if STYLE in WITH_AUTHOR:
        paths["/users"] = {"get": {}}
    if STYLE in LOGINS:
        paths["/auth/register"] = {
            "post": taking(with_fields({"username": TEXT, "email": TEXT, "password": TEXT}))
        }
        paths["/auth/login"] = {"post": taking(with_fields({"username": TEXT, "password": TEXT}))}
        schemes["main"] = {
            "token-prefix": {"type": "apiKey", "in": "header", "name": "Authorization"},
            "cookie-login": {"type": "apiKey", "in": "cookie", "name": "session"},
            "basic-login": {"type": "http", "scheme": "basic"},
        }.get(STYLE, {"type": "http", "scheme": "bearer"})
    if STYLE == "basic-login":
        del paths["/auth/login"]
    return {"openapi": "3.1.0", "paths": paths, "components": {"securitySchemes": schemes}}
