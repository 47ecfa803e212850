# A library from npm behind a small server. `--set LIBRARY=nedb` selects nedb_set.js.
services:
  server:
    command: node /cluster/serve.js ${LIBRARY:?the name of a library}
    environment: {NODE_PATH: "${MODULES:?the folder node_modules}"}
    working_dir: /data
x-faultrun:
  reads: ["${MODULES}"]
  client: python3 client.py {server}
  clients: 2
  operations: 60
  workload: set
  consistency: linearizable
