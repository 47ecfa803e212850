# The project does not have the password of root.
services:
  web:
    command: python3 -IS /cluster/site.py mysql ${STYLE}
    ports: ["8000"]
    volumes: ["data:/data"]
    depends_on: {db: {condition: service_healthy}}
  db:
    command: mariadbd --no-defaults --datadir=/data --socket=/tmp/socket --skip-name-resolve --innodb-log-file-size=8M
    environment: {MARIADB_RANDOM_ROOT_PASSWORD: "1", MARIADB_USER: app, MARIADB_PASSWORD: Zq7pw4Kx9v}
    configs: [{source: init, target: /tmp/init.sql}]
    volumes: ["tables:/data"]
    healthcheck: {test: mysqladmin --no-defaults -S /tmp/socket -u app -pZq7pw4Kx9v ping, interval: 1s, retries: 30}
volumes: {data: {}, tables: {}}
configs:
  init:
    content: |
      flush privileges;
      create database shop;
      create user app identified by 'Zq7pw4Kx9v';
      grant all on shop.* to app;
x-faultrun:
  faults: [none]
  duration: 2s
  prepare:
    db: mariadb-install-db --no-defaults --datadir=/data --skip-name-resolve --innodb-log-file-size=8M --skip-test-db --extra-file=/tmp/init.sql
