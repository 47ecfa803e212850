# Broken on purpose: PostgreSQL never syncs.
services:
  postgres:
    command: -c fsync=off
