import dramatiq
import redis
from dramatiq.brokers.redis import RedisBroker
from dramatiq.middleware import Retries

store = redis.Redis("redis", socket_timeout=1, socket_connect_timeout=1)
# Without the default middleware, and so without its server for Prometheus.
dramatiq.set_broker(
    RedisBroker(client=store, middleware=[Retries(min_backoff=200, max_backoff=1000)], heartbeat_timeout=3000, maintenance_chance=1_000_000)
)


@dramatiq.actor
def work(value):
    store.sadd("done", value)
