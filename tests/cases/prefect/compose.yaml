x-quiet: &quiet
  DO_NOT_TRACK: "1"
  PREFECT_SERVER_ANALYTICS_ENABLED: "false"
  PREFECT_CLOUD_ENABLE_ORCHESTRATION_TELEMETRY: "false"
x-stores: &stores
  <<: *quiet
  PREFECT_API_DATABASE_CONNECTION_URL: postgresql+asyncpg://app@postgres:5432/app
  PREFECT_MESSAGING_BROKER: prefect_redis.messaging
  PREFECT_MESSAGING_CACHE: prefect_redis.messaging
  PREFECT_REDIS_MESSAGING_HOST: redis
services:
  postgres:
    extends: {file: ../stacks/services.yaml, service: postgres}
    volumes: ["pg:/data"]
  redis:
    command: redis-server --dir /data --protected-mode no
    volumes: ["redis:/data"]
    healthcheck: {test: redis-cli ping, interval: 5s, timeout: 5s, retries: 5}
  server:
    command: prefect server start --no-services --no-ui
    environment: {<<: *stores, PREFECT_SERVER_API_HOST: 0.0.0.0}
    ports: ["4200:4200"]
    depends_on: {postgres: {condition: service_healthy}, redis: {condition: service_healthy}}
    healthcheck:
      test: [CMD, python, -c, "from urllib.request import urlopen; urlopen('http://localhost:4200/api/health', timeout=1)"]
      interval: 30s
      timeout: 10s
      start_period: 60s
  background:
    command: prefect server services start
    environment: *stores
    depends_on: {server: {condition: service_healthy}}
  worker:
    command: prefect worker start --pool local-pool
    restart: on-failure
    environment: {<<: *quiet, PREFECT_API_URL: "http://server:4200/api"}
    depends_on: {server: {condition: service_healthy}}
volumes: {pg: {}, redis: {}}
