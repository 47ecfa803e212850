# Only site.py knows the name of the database, and its user has no special rights.
services:
  web:
    command: python3 -IS /cluster/site.py postgres ${STYLE}
    ports: ["8000"]
    volumes: ["data:/data"]
    depends_on: {db: {condition: service_healthy}}
  db:
    command: postgres -D /data -h 0.0.0.0 -k /tmp -c shared_buffers=16MB
    environment: {PATH: "/usr/lib/postgresql/15/bin:/usr/bin:/bin", POSTGRES_USER: boss, POSTGRES_PASSWORD_FILE: /run/secrets/password}
    configs: [{source: password, target: /run/secrets/password}]
    volumes: ["tables:/data"]
    healthcheck: {test: pg_isready -h /tmp -U boss, interval: 1s}
volumes: {data: {}, tables: {}}
configs: {password: {content: Zq7pw4Kx9v}}
x-faultrun:
  faults: [none]
  duration: 2s
  prepare:
    db: >
      sh -ec 'initdb -D /data -U boss --pwfile /run/secrets/password -A md5 -E UTF8 --no-locale --no-sync --wal-segsize 1;
      echo host shop app all trust >>/data/pg_hba.conf;
      printf "create user app\ncreate database shop owner app\n" | postgres --single -F -D /data postgres'
