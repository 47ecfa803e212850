# MinIO with four hosts and erasure coding.
services:
  minio:
    command: minio server --quiet http://minio-{1...4}/data
    environment: {MINIO_UPDATE: "off", MINIO_BROWSER: "off", MINIO_CI_CD: "1", MINIO_ROOT_USER: testtest, MINIO_ROOT_PASSWORD: testtest}
    working_dir: /data
    deploy: {replicas: 4}
x-faultrun:
  setup: python3 client.py {server} setup
  client: python3 client.py {server}
  workload: register
