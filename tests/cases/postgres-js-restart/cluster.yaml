services:
  db:
    command: postgres -D /data -h 0.0.0.0 -k /home/user -c shared_buffers=16MB -c idle_in_transaction_session_timeout=10s
    environment: {PATH: "/usr/lib/postgresql/15/bin:/usr/bin:/bin"}
    volumes: ["data:/data"]
  api:
    command: node /cluster/api.js
    environment: {NODE_PATH: "${MODULES:?}"}
    depends_on: [db]

x-faultrun:
  prepare:
    db: sh -c 'initdb -D /data -U test -A trust --no-locale --wal-segsize 1 && echo host all all all trust >>/data/pg_hba.conf'
  setup: psql -h db -U test postgres -c 'create table if not exists items (value int)'
  client: python3 -S client.py {server}
  reads: ["${MODULES:?}"]
  workload: set
  recovery_timeout: 3m
