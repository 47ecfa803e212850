# MariaDB with Galera.
services:
  db:
    command:
      - sh
      - -ec
      - |
        new=; if [ {index} = 1 ] && [ ! -f /founded ]; then new=--wsrep-new-cluster; touch /founded; sync; fi
        o="--defaults-file=/cluster/my.cnf --wsrep-node-address={ip} --wsrep-node-name={host} --wsrep-cluster-address=gcomm://{hosts}"
        if [ -f /data/grastate.dat ]; then # as galera_recovery does
          mariadbd $$o --wsrep-recover 2>/tmp/recovery.log || { cat /tmp/recovery.log; exit 1; }
          new=--wsrep-start-position=$$(sed -n 's/.*Recovered position: //p' /tmp/recovery.log)
        fi
        exec mariadbd $$o $$new
    deploy: {replicas: 3}
    restart: always
    environment: {PATH: "/usr/sbin:/usr/bin"}
x-faultrun:
  prepare:
    db: mariadb-install-db --no-defaults --datadir=/data --innodb-log-file-size=4M --skip-test-db --skip-name-resolve --extra-file=/cluster/init.sql
  client: python3 client.py {server} '${ISOLATION:-repeatable read}'
  workload: list-append
  consistency: ${CONSISTENCY:-read-committed}
