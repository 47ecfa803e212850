services:
  kinto:
    command: kinto start --ini /etc/kinto.ini
    restart: unless-stopped
    ports: ["8888:8888"]
    volumes: ["./kinto.ini:/etc/kinto.ini:ro"]
    depends_on: {migrate: {condition: service_completed_successfully}}
  migrate:
    command: kinto migrate --ini /etc/kinto.ini
    restart: on-failure
    volumes: ["./kinto.ini:/etc/kinto.ini:ro"]
    depends_on: {db: {condition: service_healthy}}
  db:
    extends: {file: ../stacks/services.yaml, service: postgres}
    restart: unless-stopped
    volumes: ["tables:/data"]
volumes: {tables: {}}
x-faultrun:
  # This installation has no `version.json`.
  known: ["server error: page /v1/__version__ keeps getting 5xx"]
