# Broken on purpose: PostgreSQL acknowledges commits up to 10 s before it syncs them.
services:
  db:
    command: -c synchronous_commit=off -c wal_writer_delay=10s
