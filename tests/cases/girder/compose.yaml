services:
  girder:
    entrypoint:
      - sh
      - -ec
      - |
        python - <<END
        from girder.models.user import User
        if not User().findOne({"login": "anna"}):
            User().createUser("anna", "test-only", "Anna", "Example", "anna@example.com", admin=True)
        END
        exec girder serve --mode production --host 0.0.0.0
    environment: {GIRDER_MONGO_URI: "mongodb://db/girder", GIRDER_NOTIFICATION_REDIS_URL: "redis://redis", HOME: /tmp}
    restart: unless-stopped
    ports: ["8080:8080"]
    depends_on: [db, redis]
    healthcheck: {test: "curl -fs http://127.0.0.1:8080/api/v1/system/version", interval: 5s, retries: 20}
  db:
    command: mongod --bind_ip_all --dbpath /data --wiredTigerCacheSizeGB 0.25 --quiet --setParameter diagnosticDataCollectionEnabled=false
    restart: unless-stopped
    volumes: ["documents:/data"]
  redis:
    command: redis-server --protected-mode no --save ""
    restart: unless-stopped
volumes: {documents: {}}
x-faultrun:
  # Girder deletes these in a worker, which this case does not run.
  known:
    - "server error: delete of /api/v1/collection keeps getting 5xx"
    - "server error: delete of /api/v1/folder keeps getting 5xx"
  http:
    openapi: /api/v1/describe
    login:
      get: /api/v1/user/authentication
      headers: {Authorization: Basic YW5uYTp0ZXN0LW9ubHk=} # anna:test-only
      token: $.authToken.token
      header: "Girder-Token: {token}"
