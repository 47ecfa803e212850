services:
  parse:
    command: node ${MODULES:?}/parse-server/bin/parse-server
    restart: unless-stopped
    environment:
      PARSE_SERVER_APPLICATION_ID: notes
      PARSE_SERVER_MASTER_KEY: test-only
      PARSE_SERVER_DATABASE_URI: postgres://app@db:5432/app
      PARSE_SERVER_ALLOW_CLIENT_CLASS_CREATION: "true"
    ports: ["1337:1337"]
    depends_on: {db: {condition: service_healthy}}
  db:
    extends: {file: ../stacks/services.yaml, service: postgres}
    restart: unless-stopped
    volumes: ["tables:/data"]
volumes: {tables: {}}
# In place of an image.
x-faultrun: {reads: ["${MODULES:?}"]}
