# All six images, as a team would write it for a container engine.
services:
  db:
    image: localhost/postgres:15
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: secret, POSTGRES_DB: shop}
    volumes:
      - db-data:/var/lib/postgresql/data
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      test: [CMD-SHELL, pg_isready -h 127.0.0.1 -U shop]
      interval: 5s
      retries: 5
  migrate:
    image: localhost/postgres:15
    command: psql postgres://shop:secret@db/shop -c "ALTER TABLE orders ADD COLUMN IF NOT EXISTS note text"
    depends_on:
      db: {condition: service_healthy}
  cache:
    image: localhost/redis:7
    command: redis-server --protected-mode no --appendonly yes
    volumes: ["cache-data:/data"]
  app:
    image: localhost/python-app:1
    environment: {DATABASE_URL: "postgres://shop:secret@db/shop", REDIS_HOST: cache}
    restart: unless-stopped
    depends_on:
      migrate: {condition: service_completed_successfully}
      cache: {condition: service_started}
  proxy:
    image: localhost/nginx:1
    ports: ["8080:80"]
    volumes: ["./proxy.conf:/etc/nginx/conf.d/default.conf:ro"]
    healthcheck:
      test: curl --fail --silent --max-time 5 localhost/health localhost/static/index.html
      interval: 10s
    depends_on: [app, static]
  static:
    image: localhost/busybox:musl
  counter:
    image: localhost/go-server:1
    volumes: ["counter-data:/data"]

volumes:
  db-data:
  cache-data:
  counter-data:
