services:
  etcd:
    command: etcd --data-dir /data --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://etcd-1:2379 --heartbeat-interval 500 --election-timeout 2500
  pg:
    command: python3 -m patroni
    deploy: {replicas: 2}
    restart: always
    depends_on: [etcd]
    healthcheck: {test: "pg_isready -h localhost", interval: 2s}
    x-faultrun: {faults: [default, lost_disk]}
    environment:
      PATH: /usr/lib/postgresql/15/bin:/usr/bin:/bin
      PATRONI_CONFIGURATION: |
        scope: test
        name: {host}
        restapi: { listen: "0.0.0.0:8008", connect_address: "{ip}:8008" }
        etcd3: { host: "etcd-1:2379" }
        watchdog: { mode: "off" }
        bootstrap:
          dcs: { ttl: 20, loop_wait: 2, retry_timeout: 5, synchronous_mode: true, synchronous_mode_strict: ${STRICT:-false}, postgresql: { use_pg_rewind: true } }
          initdb: [no-locale, encoding: UTF8, data-checksums, wal-segsize: "1"]
        postgresql:
          listen: 0.0.0.0:5432
          connect_address: "{ip}:5432"
          data_dir: /home/user/data
          basebackup: { checkpoint: fast }
          parameters: { unix_socket_directories: /home/user, shared_buffers: 16MB }
          pg_hba: [host all all all trust, host replication all all trust, local all all trust]
          authentication: { superuser: { username: test }, replication: { username: copy } }
  operator:
    command: python3 -S /cluster/failover.py pg-1 pg-2
    x-faultrun: {faults: none}

x-faultrun:
  servers: [pg]
  setup: psql "host=pg-1,pg-2 user=test dbname=postgres target_session_attrs=read-write" -c 'create table if not exists t (v int)'
  client: python3 client.py
  clients: 1
  workload: set
  start_timeout: 5m
  recovery_timeout: 5m
