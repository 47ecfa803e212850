# Broken on purpose: MariaDB writes its log only once a second.
services:
  db:
    command: --innodb-flush-log-at-trx-commit=0
