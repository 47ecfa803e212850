services:
  wiki:
    command:
      - sh
      - -ec
      - |
        if [ ! -f /data/ready ]; then
          django-admin migrate
          # Only an administrator could create the root article through its form.
          django-admin shell -c 'from wiki.models import URLPath; URLPath.create_root(title="Home")'
          touch /data/ready; sync
        fi
        exec gunicorn --bind 0.0.0.0:8000 --workers ${WORKERS:-4} --preload 'django.core.wsgi:get_wsgi_application()'
    restart: always
    ports: ["8000:8000"]
    volumes: ["files:/data", "./settings.py:/app/settings.py:ro", "./urls.py:/app/urls.py:ro"]
    environment:
      PYTHONPATH: /app
      DJANGO_SETTINGS_MODULE: settings
    depends_on: {db: {condition: service_healthy}}
  db:
    extends: {file: ../stacks/services.yaml, service: postgres}
    restart: always
    volumes: ["tables:/data"]
volumes: {tables: {}, files: {}}
