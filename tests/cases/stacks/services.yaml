# Services from Debian's packages, in place of the usual images. The applications extend them.
# Each database is named `app`, as is its user. Unlike the images, they survive an interrupted first start.
services:
  postgres:
    entrypoint:
      - sh
      - -ec
      - |
        if [ ! -d /data/db ]; then
          rm -rf /data/new
          initdb -D /data/new -U app -A trust -E UTF8 --no-locale --no-sync --wal-segsize 1
          echo host all all all trust >>/data/new/pg_hba.conf
          echo create database app | postgres --single -F -D /data/new postgres
          sync; mv /data/new /data/db; sync
        fi
        exec postgres -D /data/db -h 0.0.0.0 -k '' -c shared_buffers=16MB "$$@"
      - postgres
    environment: {PATH: "/usr/lib/postgresql/15/bin:/usr/bin:/bin"}
    stop_signal: SIGINT
    healthcheck: {test: pg_isready -h 127.0.0.1 -U app, interval: 5s, retries: 5}
  mariadb:
    entrypoint:
      - sh
      - -ec
      - |
        options="--no-defaults --skip-name-resolve --innodb-buffer-pool-size=32M --innodb-log-file-size=8M"
        if [ ! -d /data/db ]; then
          rm -rf /data/new
          printf '%s;\n' 'flush privileges' 'create database app' "grant all on app.* to app identified by 'test-only'" >/tmp/init.sql
          mariadb-install-db $$options --datadir=/data/new --skip-test-db --extra-file=/tmp/init.sql
          sync; mv /data/new /data/db; sync
        fi
        exec mariadbd $$options --datadir=/data/db --socket=/tmp/mysql.sock "$$@"
      - mariadbd
    stop_grace_period: 30s
    healthcheck: {test: mariadb-admin --no-defaults -h 127.0.0.1 -u app -ptest-only ping, interval: 5s, retries: 5}
  # Serves DOCUMENT_ROOT, and needs `reads: [/etc/php]`.
  apache-php:
    command: sh -c 'rm -f /tmp/apache.pid; exec apache2 -f /etc/apache.conf -D FOREGROUND'
    volumes: ["./apache.conf:/etc/apache.conf:ro"]
  # Needs /etc/site.conf.
  nginx:
    command: nginx -e stderr -c /etc/nginx.conf
    volumes: ["./nginx.conf:/etc/nginx.conf:ro"]
