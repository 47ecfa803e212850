# Broken on purpose: PostgreSQL acknowledges commits before it syncs them.
services:
  db:
    command: -c synchronous_commit=off
