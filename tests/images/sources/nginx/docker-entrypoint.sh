#!/bin/sh
# Edits a file of the image, and starts nginx as root. The workers change their user themselves.
set -e
if [ "$1" = nginx ]; then
    sed -i "s/^worker_processes .*/worker_processes ${NGINX_WORKERS:-2};/" /etc/nginx/nginx.conf
    chown nginx /var/lib/nginx
fi
exec "$@"
