# Transactions in PostgreSQL. Debian: apt install postgresql-15 python3-psycopg2
# To see what a weaker level allows: faultrun campaign --set 'ISOLATION=read committed'
services:
  db:
    # Without the last setting, a client that gives up during a partition keeps its row locks for two hours.
    command: >
      postgres -D /data -h 0.0.0.0 -k /tmp -c shared_buffers=16MB -c deadlock_timeout=20ms
      -c idle_in_transaction_session_timeout=${IDLE_TIMEOUT:-2s}
    environment:
      PATH: /usr/lib/postgresql/15/bin:/usr/bin:/bin
    volumes: ["data:/data"]

x-faultrun:
  prepare:
    db: sh -c 'initdb -D /data -U test -A trust --no-locale --wal-segsize 1 && echo host all all all trust >>/data/pg_hba.conf'
  setup: python3 client.py {server} setup
  client: python3 client.py {server} '${ISOLATION:-serializable}'
  clients: 4
  workload: list-append
  consistency: ${CONSISTENCY:-serializable}
