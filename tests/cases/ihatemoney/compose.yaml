services:
  money:
    command: gunicorn --bind 0.0.0.0:8000 --workers ${WORKERS:-3} ihatemoney.wsgi:application
    # Each worker would migrate the empty database at the same time.
    entrypoint: [sh, -ec, '[ -f /data/ready ] || { python -c "import ihatemoney.wsgi"; touch /data/ready; }; exec "$$@"', sh]
    restart: always
    environment: {IHATEMONEY_SETTINGS_FILE_PATH: /etc/ihatemoney.cfg}
    ports: ["8000:8000"]
    volumes: ["files:/data", "./ihatemoney.cfg:/etc/ihatemoney.cfg:ro"]
    depends_on: {db: {condition: service_healthy}}
  db:
    extends: {file: ../stacks/services.yaml, service: mariadb}
    restart: always
    volumes: ["tables:/data"]
volumes: {tables: {}, files: {}}
