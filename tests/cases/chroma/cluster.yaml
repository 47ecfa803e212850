# One Chroma server. The `chroma` command only calls this function, after a second of imports.
services:
  server:
    command: python3 -c "import chromadb_rust_bindings as c; c.cli('chroma run --path /data --host 0.0.0.0'.split())"
    environment: {ANONYMIZED_TELEMETRY: "False"}
    working_dir: /data
x-faultrun:
  setup: python3 client.py {server} setup
  client: python3 client.py {server}
  clients: 2
  operations: 15
  workload: set
