"""A lending library in FastAPI and SQLModel, with a sign-up and tokens."""

import datetime
import enum
import hashlib
import secrets
from typing import Annotated

from fastapi import APIRouter, Depends, FastAPI, HTTPException
from fastapi.security import OAuth2PasswordBearer, OAuth2PasswordRequestForm
from pydantic import EmailStr, StringConstraints
from sqlalchemy import event
from sqlalchemy.exc import IntegrityError
from sqlmodel import Field, Session, SQLModel, create_engine, select

engine = create_engine("sqlite:////data/library.db")
event.listen(engine, "connect", lambda it, _: it.executescript("pragma foreign_keys = on; pragma synchronous = extra"))


class Row(SQLModel):
    id: int | None = Field(default=None, primary_key=True)


class Binding(enum.Enum):
    HARDCOVER = "hardcover"
    PAPERBACK = "paperback"


class Signup(SQLModel):
    email: EmailStr = Field(unique=True)
    password: str = Field(min_length=10)


class NewAuthor(SQLModel):
    name: str = Field(min_length=3, max_length=40)
    born: datetime.date


class NewBook(SQLModel):
    title: str
    isbn: Annotated[str, StringConstraints(pattern=r"^97[89]-\d{10}$")]
    binding: Binding
    author_id: int = Field(foreign_key="author.id")


class NewShelf(SQLModel):
    code: Annotated[str, StringConstraints(pattern=r"^[A-Z]{3}$")]
    label: str
    fill: float = Field(gt=0, lt=1)


class NewReader(SQLModel):
    email: EmailStr = Field(unique=True)
    full_name: str


class NewLoan(SQLModel):
    book_id: int = Field(foreign_key="book.id")
    reader_id: int = Field(foreign_key="reader.id")
    due: datetime.datetime
    note: str | None = None


class NewRating(SQLModel):
    book_id: int = Field(foreign_key="book.id")
    stars: int = Field(ge=1, le=5)
    words_read: int


class Account(Signup, Row, table=True):
    token: str


class Author(NewAuthor, Row, table=True): ...


class Book(NewBook, Row, table=True): ...


class Shelf(NewShelf, Row, table=True): ...


class Reader(NewReader, Row, table=True): ...


class Loan(NewLoan, Row, table=True): ...


class Rating(NewRating, Row, table=True): ...


def open_session():
    with Session(engine, expire_on_commit=False) as session:
        yield session


Database = Annotated[Session, Depends(open_session)]


def logged_in(database: Database, token: Annotated[str, Depends(OAuth2PasswordBearer("token"))]) -> None:
    if not database.exec(select(Account).where(Account.token == token)).first():
        raise HTTPException(401)


def commit(database: Session) -> None:
    try:
        database.commit()
    except IntegrityError as error:
        raise HTTPException(409, str(error.orig)) from error


def collection(path: str, table, body_type) -> APIRouter:
    router = APIRouter(prefix=path, dependencies=[Depends(logged_in)])

    @router.post("", status_code=201)
    def create(body: body_type, database: Database) -> table:
        row = table.model_validate(body)
        database.add(row)
        commit(database)
        return row

    @router.get("")
    def index(database: Database, skip: int = 0, limit: int = 10) -> list[table]:
        return database.exec(select(table).offset(skip).limit(limit)).all()

    @router.get("/{item_id}")
    def read(item_id: int, database: Database) -> table:
        if row := database.get(table, item_id):
            return row
        raise HTTPException(404)

    @router.put("/{item_id}")
    def update(item_id: int, body: body_type, database: Database) -> table:
        row = read(item_id, database).sqlmodel_update(body)
        commit(database)
        return row

    @router.delete("/{item_id}", status_code=204)
    def delete(item_id: int, database: Database) -> None:
        database.delete(read(item_id, database))
        commit(database)

    return router


def hashed(password: str) -> str:
    return hashlib.sha256(password.encode()).hexdigest()


SQLModel.metadata.create_all(engine)
app = FastAPI()


@app.post("/signup", status_code=201)
def sign_up(body: Signup, database: Database) -> None:
    database.add(Account(email=body.email, password=hashed(body.password), token=secrets.token_hex()))
    commit(database)


@app.post("/token")
def log_in(form: Annotated[OAuth2PasswordRequestForm, Depends()], database: Database) -> dict[str, str]:
    account = database.exec(select(Account).where(Account.email == form.username)).first()
    if not account or account.password != hashed(form.password):
        raise HTTPException(401)
    return {"access_token": account.token, "token_type": "bearer"}


app.include_router(collection("/authors", Author, NewAuthor))
app.include_router(collection("/books", Book, NewBook))
app.include_router(collection("/shelves", Shelf, NewShelf))
app.include_router(collection("/readers", Reader, NewReader))
app.include_router(collection("/loans", Loan, NewLoan))
app.include_router(collection("/ratings", Rating, NewRating))
