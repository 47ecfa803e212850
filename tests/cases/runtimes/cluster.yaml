services:
  db:
    command: postgres -D /data -h 0.0.0.0 -k /tmp
    environment: {PATH: "/usr/lib/postgresql/15/bin:/usr/bin:/bin"}
    volumes: ["data:/data"]
  etcd:
    command: etcd --data-dir /data --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://etcd:2379
  zoo:
    command: >
      java -Xmx64m -XX:TieredStopAtLevel=1 -Dzookeeper.admin.enableServer=false
      -cp /usr/share/java/slf4j-simple.jar:/usr/share/java/zookeeper.jar org.apache.zookeeper.server.ZooKeeperServerMain 2181 /data
  node:
    command: [node, -e, 'require("http").createServer((_, answer) => answer.end(`$${Math.random()}`)).listen(80, "0.0.0.0")']
  web:
    command: python3 -m gunicorn --bind 0.0.0.0:80 --workers 2 wsgiref.simple_server:demo_app

x-faultrun:
  prepare:
    db: sh -c 'initdb -D /data -U test -A trust --no-locale --wal-segsize 1 && echo host all all all trust >>/data/pg_hba.conf'
  setup: psql -h db -U test postgres -c 'create sequence if not exists ids'
  client: python3 client.py
  clients: 1
  operations: 10
  workload: unique-ids
  # A restart would replace the copy of a process, so there are few.
  faults: ["kill:node", "power_off:etcd", pause]
  duration: 2s
  reads: [/etc/java-17-openjdk]
