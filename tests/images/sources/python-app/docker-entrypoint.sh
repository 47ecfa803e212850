#!/bin/sh
# Gives the application's folder to the user app, and continues as that user.
set -e
if [ "$(id -u)" = 0 ]; then
    chown -R app:app /app
    exec gosu app "$@"
fi
exec "$@"
