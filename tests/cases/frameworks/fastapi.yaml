services:
  web:
    command: uvicorn library:app --host 0.0.0.0 --port 8000
    working_dir: /app
    restart: unless-stopped
    ports: ["8000:8000"]
    volumes: ["./library.py:/app/library.py:ro", "tables:/data"]
volumes: {tables: {}}
