# Broken on purpose: the database is in a tmpfs.
services:
  postgres:
    volumes: [{type: tmpfs, target: /data}]
