services:
  web:
    command: sh -ec 'python -m django migrate --run-syncdb; exec python -m django runserver --noreload 0.0.0.0:8000'
    environment: {DJANGO_SETTINGS_MODULE: tracker.settings}
    working_dir: /app
    restart: unless-stopped
    ports: ["8000:8000"]
    volumes: ["./tracker:/app/tracker:ro", "tables:/data"]
volumes: {tables: {}}
