services:
  wordpress:
    extends: {file: ../stacks/services.yaml, service: apache-php}
    restart: always
    environment: {DOCUMENT_ROOT: /usr/share/wordpress}
    ports: ["8080:8080"]
    volumes: ["uploads:/usr/share/wordpress/wp-content/uploads", "./config.php:/etc/wordpress/config-default.php:ro"]
    depends_on: [db]
  db:
    extends: {file: ../stacks/services.yaml, service: mariadb}
    restart: always
    volumes: ["tables:/data"]
volumes: {tables: {}, uploads: {}}
# In place of an image.
x-faultrun: {reads: [/etc/php]}
