# A MongoDB replica set.
services:
  mongo:
    command: >
      mongod --replSet rs --bind_ip_all --dbpath /data --wiredTigerCacheSizeGB 0.25 --oplogSize 16 --quiet
      --setParameter diagnosticDataCollectionEnabled=false
    working_dir: /data
    deploy: {replicas: 3}
x-faultrun:
  setup: python3 client.py {servers} setup
  client: python3 client.py {servers}
  workload: register
