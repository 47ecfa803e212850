"""Inserts and lists values through an asynchronous pool."""

import asyncio
import json
import sys

import psycopg
from psycopg_pool import AsyncConnectionPool

DATABASE = "host=db user=test dbname=postgres connect_timeout=2 tcp_user_timeout=2000"


async def call(pool, request):
    async with pool.connection() as db:
        if request["f"] == "read":
            rows = await (await db.execute("select value from items")).fetchall()
            return {"type": "ok", "value": [value for (value,) in rows]}
        await db.execute("insert into items values (%s)", [request["value"]])
    return {"type": "ok"}


async def main():
    async with AsyncConnectionPool(DATABASE, timeout=2, open=False) as pool:
        while line := await asyncio.to_thread(sys.stdin.readline):
            try:
                answer = await call(pool, json.loads(line))
            except psycopg.Error as error:
                answer = {"type": "info", "error": repr(error)}
            print(json.dumps(answer), flush=True)


asyncio.run(main())
