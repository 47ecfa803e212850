# WORKERS is the number of Puma's threads.
services:
  redmine:
    command:
      - sh
      - -ec
      - |
        cd /usr/share/redmine/instances
        mkdir -p site/files site/log site/tmp site/public/plugin_assets
        cp /etc/redmine/Gemfile /tmp
        cd /usr/share/redmine
        if [ ! -f /usr/share/redmine/instances/ready ]; then
          ruby /etc/install.rb
          touch /usr/share/redmine/instances/ready; sync
        fi
        exec puma --bind tcp://0.0.0.0:3000 --threads ${WORKERS:-5}:${WORKERS:-5}
    restart: always
    environment: {RAILS_ENV: production, REDMINE_INSTANCE: site, SECRET_KEY_BASE: only-for-tests, BUNDLE_GEMFILE: /tmp/Gemfile, LANG: C.UTF-8}
    ports: ["3000:3000"]
    volumes:
      - files:/usr/share/redmine/instances
      - ./database.yml:/usr/share/redmine/instances/site/config/database.yml:ro
      - ./Gemfile:/etc/redmine/Gemfile:ro
      - ./install.rb:/etc/install.rb:ro
    depends_on: {db: {condition: service_healthy}}
  db:
    extends: {file: ../stacks/services.yaml, service: postgres}
    restart: always
    volumes: ["tables:/data"]
volumes: {tables: {}, files: {}}
x-faultrun:
  http:
    login: {page: /login, form: {username: admin, password: test-only}}
