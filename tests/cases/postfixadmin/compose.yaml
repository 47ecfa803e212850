# The variables of the database are named as in PostfixAdmin's image.
services:
  postfixadmin:
    extends: {file: ../stacks/services.yaml, service: apache-php}
    command:
      - sh
      - -ec
      - |
        cd /usr/share/postfixadmin
        php public/upgrade.php
        php scripts/postfixadmin-cli.php admin view "$$ADMIN_USERNAME" | grep -i 'active' ||
          php scripts/postfixadmin-cli.php admin add "$$ADMIN_USERNAME" --superadmin 1 --active 1 --password "$$ADMIN_PASSWORD" --password2 "$$ADMIN_PASSWORD"
        rm -f /tmp/apache.pid
        exec apache2 -f /etc/apache.conf -c 'MaxRequestWorkers ${WORKERS:-8}' -c 'KeepAlive Off' -D FOREGROUND
    restart: always
    environment:
      DOCUMENT_ROOT: /usr/share/postfixadmin/public
      POSTFIXADMIN_DB_TYPE: mysqli
      POSTFIXADMIN_DB_HOST: db
      POSTFIXADMIN_DB_NAME: app
      POSTFIXADMIN_DB_USER: app
      POSTFIXADMIN_DB_PASSWORD: test-only
      ADMIN_USERNAME: ann@example.com
      ADMIN_PASSWORD: test-only-42
    ports: ["8080:8080"]
    volumes:
      - sessions:/var/lib/php/sessions
      - templates:/usr/share/postfixadmin/templates_c
      - ./config.local.php:/etc/postfixadmin/config.local.php:ro
      - ./dbconfig.inc.php:/etc/postfixadmin/dbconfig.inc.php:ro
    depends_on: {db: {condition: service_healthy}}
  db:
    extends: {file: ../stacks/services.yaml, service: mariadb}
    restart: always
    volumes: ["tables:/data"]
volumes: {tables: {}, sessions: {}, templates: {}}
# In place of an image.
x-faultrun: {reads: [/etc/php, /etc/alternatives/php, /etc/postfixadmin/config.inc.php]}
