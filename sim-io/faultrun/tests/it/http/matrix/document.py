"""The OpenAPI document of `server.py`, and its check of bodies."""

from store import STYLE

TEXT, INTEGER = {"type": "string"}, {"type": "integer"}
LOGINS = ["sign-up", "token-prefix", "cookie-login", "basic-login", "admin-account"]
NOTES = "/books/b7/notes" if STYLE == "existing-parent" else "/notes"

FIELDS = {"title": TEXT, "text": TEXT, "price": INTEGER, "city": TEXT}
if STYLE == "foreign-key":
    FIELDS["author_id"] = INTEGER
REQUIRED = [name for name in FIELDS if name != "city"]


def mistakes(body):
    """In the form of FastAPI."""
    found = {name: "Field required" for name in REQUIRED if name not in body}
    if not found and not isinstance(body["price"], int):
        found["price"] = "No"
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

    whole = {"post": write} if STYLE == "read-only" else {"post": write, "get": {}}
    single = {"get": {}, "patch": write, "delete": {}}
    path = NOTES.replace("b7", "{book}")
    return {path: whole, path + "/{id}": single}


def document():
    paths, schemes = paths_of_notes(), {}
    if STYLE == "existing-parent":
        paths["/books"] = {"get": {}}
    if STYLE == "foreign-key":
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
