"""The connections of the web service and the worker. Each notices within seconds that its server is gone."""

from typing import Any

import psycopg2
import redis

queue = redis.Redis("redis", socket_timeout=3, socket_connect_timeout=1)

ERRORS = (psycopg2.Error, redis.RedisError)


def sql(statement: str, *values: int) -> list[Any]:
    """Commits one statement, and returns the first column of its rows."""
    limits = "connect_timeout=2 keepalives_idle=2 keepalives_interval=1 tcp_user_timeout=3000"
    connection = psycopg2.connect(f"host=db user=shop dbname=postgres {limits}")
    try:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute(statement, values)
        return [row[0] for row in cursor.fetchall()]
    finally:
        connection.close()
