"""A tree in a FileStorage, which is packed after every 20 commits."""
import itertools

import transaction
import ZODB
from BTrees.IIBTree import IITreeSet

db = ZODB.DB("Data.fs")
values = db.open().root().setdefault("values", IITreeSet())
transaction.commit()
commits = itertools.count(1)


def add(value):
    values.add(value)
    transaction.commit()
    if next(commits) % 20 == 0:
        db.pack()


def read():
    return list(values)
