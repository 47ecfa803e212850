#!/usr/bin/env bash
# Creates the database at the first start, runs the scripts in /docker-entrypoint-initdb.d, and starts the server.
set -euo pipefail
[[ $1 != -* ]] || set -- postgres "$@"
[ "$1" = postgres ] || exec "$@"

if [ "$(id -u)" = 0 ]; then
    mkdir -p "$PGDATA"
    chmod 700 "$PGDATA"
    find "$PGDATA" /var/run/postgresql ! -user postgres -exec chown postgres {} +
    exec gosu postgres "$0" "$@"
fi

if [ ! -s "$PGDATA/PG_VERSION" ]; then
    user=${POSTGRES_USER:-postgres}
    database=${POSTGRES_DB:-$user}
    method=${POSTGRES_HOST_AUTH_METHOD:-scram-sha-256}
    [ "$method" = trust ] || : "${POSTGRES_PASSWORD:?must be set}"
    initdb --username="$user" --pwfile=<(echo "${POSTGRES_PASSWORD:-unused}")
    echo "host all all all $method" >>"$PGDATA/pg_hba.conf"

    pg_ctl --wait --options="-c listen_addresses=''" start
    [ "$database" = postgres ] || createdb --username="$user" "$database"
    shopt -s nullglob
    for script in /docker-entrypoint-initdb.d/*.sql; do
        psql --set=ON_ERROR_STOP=1 --username="$user" --dbname="$database" --file="$script"
    done
    pg_ctl --wait --mode=fast stop
fi
exec "$@"
