# PostgreSQL with a synchronous standby (remote_apply); writes go to the primary, reads to either.
services:
  primary:
    command: >
      sh -c '[ -s /data/postmaster.pid ] || rm -f /data/postmaster.pid;
      exec postgres -D /data -h 0.0.0.0 -k /tmp -c shared_buffers=16MB -c synchronous_standby_names=* -c synchronous_commit=remote_apply
      -c wal_sender_timeout=2s -c wal_keep_size=64MB -c io_method=${IO:-worker}'
    healthcheck: {test: pg_isready -h localhost -U test}
  standby:
    command:
      - sh
      - -ec
      - |
        if [ ! -f /copied ]; then
          rm -rf /data
          pg_basebackup -h primary -U test -D /data -R -c fast
          touch /copied; sync
        fi
        [ -s /data/postmaster.pid ] || rm -f /data/postmaster.pid
        exec postgres -D /data -h 0.0.0.0 -k /tmp -c shared_buffers=16MB -c wal_receiver_timeout=2s -c wal_retrieve_retry_interval=300ms
    depends_on: {primary: {condition: service_healthy}}
x-faultrun:
  prepare:
    primary: >
      sh -c 'initdb -D /data -U test -A trust --no-locale --wal-segsize 1 &&
      printf "host all all all trust\nhost replication all all trust\n" >>/data/pg_hba.conf'
  setup: python3 client.py primary setup
  client: python3 client.py {server}
  servers: [primary, standby]
  workload: set
  consistency: ${CONSISTENCY:-eventual}
