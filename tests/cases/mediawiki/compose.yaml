services:
  wiki:
    extends: {file: ../stacks/services.yaml, service: apache-php}
    restart: always
    environment: {DOCUMENT_ROOT: /usr/share/mediawiki, MW_CONFIG_FILE: /etc/LocalSettings.php}
    ports: ["8080:8080"]
    volumes: ["./LocalSettings.php:/etc/LocalSettings.php:ro"]
    depends_on: {install: {condition: service_completed_successfully}}
  install:
    # The installer refuses a database that has its tables.
    command:
      - sh
      - -c
      - >
        mariadb --no-defaults -h db -u app -ptest-only app -e 'select page_title from page where page_id = 1' | grep -q Main_Page ||
        php /usr/share/mediawiki/maintenance/install.php --confpath /tmp
        --dbserver db --dbname app --dbuser app --dbpass test-only --pass only-for-tests Notes Ann
    restart: on-failure
    depends_on: {db: {condition: service_healthy}}
  db:
    extends: {file: ../stacks/services.yaml, service: mariadb}
    restart: always
    volumes: ["tables:/data"]
volumes: {tables: {}}
# In place of an image.
x-faultrun: {reads: [/etc/php, /etc/alternatives/php]}
