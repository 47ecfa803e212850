services:
  unleash:
    command: node ${MODULES}/unleash-server/dist/server.js
    environment:
      DATABASE_URL: postgres://app@db/app
      DATABASE_SSL: "false"
      CHECK_VERSION: "false"
      SEND_TELEMETRY: "false"
      UNLEASH_DEFAULT_ADMIN_USERNAME: admin
      UNLEASH_DEFAULT_ADMIN_PASSWORD: Test-only-1
    restart: unless-stopped
    ports: ["4242:4242"]
    depends_on: {db: {condition: service_healthy}}
  db:
    extends: {file: ../stacks/services.yaml, service: postgres}
    restart: unless-stopped
    volumes: ["tables:/data"]
volumes: {tables: {}}
x-faultrun:
  # An unknown id violates a foreign key, and gets status 500.
  known: ["server error: data of /api/admin/segments/strategies keeps getting 5xx"]
  reads: ["${MODULES}"]
