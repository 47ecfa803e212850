# PostgreSQL with many concurrent transactions, and an operator that asks for checkpoints.
services:
  db:
    command: >
      postgres -D /data -h 0.0.0.0 -k /tmp -c shared_buffers=16MB -c deadlock_timeout=20ms
      -c idle_in_transaction_session_timeout=2s
    volumes: ["data:/data"]

x-faultrun:
  prepare:
    db: sh -c 'initdb -D /data -U test -A trust --no-locale && echo host all all all trust >>/data/pg_hba.conf'
  setup: python3 client.py {server} setup
  client: python3 client.py {server} serializable
  clients: ${CLIENTS:-4}
  operations: ${OPERATIONS:-60}
  workload: list-append
  consistency: serializable
  hanging_calls: allow   # the client has no keepalive
  operator:
    checkpoint: psql -h /tmp -U test -c checkpoint postgres
