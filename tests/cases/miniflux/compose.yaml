services:
  miniflux:
    command: miniflux
    restart: always
    environment:
      DATABASE_URL: postgres://app@db/app?sslmode=disable
      LISTEN_ADDR: 0.0.0.0:8080
      RUN_MIGRATIONS: "1"
      CREATE_ADMIN: "1"
      ADMIN_USERNAME: ann
      ADMIN_PASSWORD: test-only
    ports: ["8080:8080"]
    depends_on: {db: {condition: service_healthy}}
  db:
    extends: {file: ../stacks/services.yaml, service: postgres}
    restart: always
    volumes: ["tables:/data"]
volumes: {tables: {}}
