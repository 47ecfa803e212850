services:
  forum:
    command:
      - sh
      - -ec
      - |
        if [ ! -f /data/ready ]; then
          rm -rf /data/forum
          (cd /data; env -u DJANGO_SETTINGS_MODULE spirit startproject forum)
          django-admin migrate
          django-admin createcachetable
          django-admin createsuperuser --noinput 2>&1 | grep -E 'successfully|already taken'
          touch /data/ready; sync
        fi
        exec gunicorn --bind 0.0.0.0:8000 --workers ${WORKERS:-4} --preload 'django.core.wsgi:get_wsgi_application()'
    restart: always
    ports: ["8000:8000"]
    volumes: ["files:/data", "./settings.py:/app/settings.py:ro"]
    environment:
      PYTHONPATH: /app:/data/forum
      DJANGO_SETTINGS_MODULE: settings
      DJANGO_SUPERUSER_USERNAME: ann
      DJANGO_SUPERUSER_EMAIL: ann@example.com
      DJANGO_SUPERUSER_PASSWORD: test-only
    depends_on: {db: {condition: service_healthy}}
  db:
    extends: {file: ../stacks/services.yaml, service: postgres}
    restart: always
    volumes: ["tables:/data"]
volumes: {tables: {}, files: {}}
