services:
  pdns:
    entrypoint:
      - sh
      - -ec
      - |
        if [ ! -f /data/pdns.db ]; then
          rm -f /data/new.db
          sqlite3 /data/new.db </usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql
          mv /data/new.db /data/pdns.db; sync
        fi
        exec pdns_server --config-dir=/tmp --socket-dir=/tmp --security-poll-suffix= --disable-syslog \
          --launch=gsqlite3 --gsqlite3-database=/data/pdns.db --api --api-key=test-only \
          --webserver --webserver-address=0.0.0.0 --webserver-allow-from=0.0.0.0/0
    environment: {PATH: "/usr/sbin:/usr/bin:/bin"}
    restart: unless-stopped
    ports: ["8081:8081"]
    volumes: ["zones:/data"]
volumes: {zones: {}}
x-faultrun:
  http:
    login: {headers: {X-API-Key: test-only}}
