# A web service that stores orders in PostgreSQL, and a worker that gets them through Redis and ships them. It has a bug.
# Debian: apt install postgresql-15 redis-server python3-psycopg2 python3-redis
services:
  db:
    command: postgres -D /data -h 0.0.0.0 -k /tmp -c shared_buffers=16MB
    environment:
      PATH: /usr/lib/postgresql/15/bin:/usr/bin:/bin
    volumes: ["db:/data"]
    x-faultrun: {faults: [no_power_off]}
  redis:
    command: redis-server --protected-mode no --appendonly yes --appendfsync always --save "" --dir /data
    volumes: ["redis:/data"]
    x-faultrun: {faults: [no_power_off]}
  web:
    command: python3 /cluster/web.py
    depends_on: [db, redis]
    restart: always
  worker:
    command: python3 /cluster/worker.py
    depends_on: [db, redis]
    restart: always

x-faultrun:
  prepare:
    db: sh -c 'initdb -D /data -U shop -A trust --no-locale --wal-segsize 1 && echo host all all all trust >>/data/pg_hba.conf'
  setup: psql -h db -U shop postgres -c 'create table if not exists orders (id int primary key, is_shipped bool default false)'
  servers: [web]
  client: python3 client.py
  clients: 1
  operations: 30
  workload: jobs
