#!/bin/sh
# Writes the page, and starts the web server as the user www.
set -e
if [ "$1" = httpd ] && [ "$(id -u)" = 0 ]; then
    hostname >/www/index.html
    find /www ! -user www -exec chown www:www {} +
    exec su www -c 'exec "$0" "$@"' -- "$@"
fi
exec "$@"
