# One MySQL server with default durability.
services:
  db:
    command: >
      mysqld --no-defaults --datadir=/data --socket=/tmp/mysql.sock --mysqlx=0 --innodb-buffer-pool-size=16M --innodb-redo-log-capacity=8M
      --performance-schema=0 --skip-name-resolve --innodb-lock-wait-timeout=1 --wait-timeout=3
x-faultrun:
  prepare:
    db: mysqld --no-defaults --initialize-insecure --datadir=/data --innodb-redo-log-capacity=8M --init-file=/cluster/init.sql
  client: python3 client.py {server} '${ISOLATION:-serializable}'
  clients: 4
  workload: list-append
  consistency: ${CONSISTENCY:-serializable}
