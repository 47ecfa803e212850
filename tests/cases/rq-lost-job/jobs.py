import redis

store = redis.Redis("redis", socket_timeout=1, socket_connect_timeout=1)


def work(value):
    store.sadd("done", value)
