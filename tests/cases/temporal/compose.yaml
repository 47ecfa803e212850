services:
  temporal:
    command: temporal server start-dev --headless --ip 0.0.0.0 --http-port 7243 --db-filename /data/temporal.db
    environment: {HOME: /data, TEMPORAL_VERSION_CHECK_DISABLED: "1"}
    restart: unless-stopped
    ports: ["7243:7243"]
    volumes: ["tables:/data"]
    healthcheck: {test: "curl -fs -o /dev/null http://127.0.0.1:7243/api/v1/namespaces/default", interval: 5s, retries: 20}
volumes: {tables: {}}
x-faultrun:
  http:
    openapi: /swagger.json
