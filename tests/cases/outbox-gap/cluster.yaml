services:
  db:
    command: postgres -D /data -h 0.0.0.0 -k /home/user -c shared_buffers=16MB -c deadlock_timeout=20ms -c idle_in_transaction_session_timeout=10s
    environment: {PATH: "/usr/lib/postgresql/15/bin:/usr/bin:/bin"}
    volumes: ["data:/data"]
  relay:
    command: python3 /cluster/app.py relay ${CURSOR:-id}
    restart: always
    depends_on: [db]

x-faultrun:
  prepare:
    db: sh -c 'initdb -D /data -U test -A trust --no-locale --wal-segsize 1 && echo host all all all trust >>/data/pg_hba.conf'
  setup: psql -h db -U test postgres -1 -f schema.sql
  client: python3 app.py client
  workload: jobs
  recovery_timeout: 3m
