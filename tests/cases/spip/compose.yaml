# One site, which the wizard at /ecrire/ installs. It puts the SQLite file into config/bases.
services:
  spip:
    extends: {file: ../stacks/services.yaml, service: apache-php}
    command: sh -c 'rm -f /tmp/apache.pid; exec apache2 -f /etc/apache.conf -c "MaxRequestWorkers ${WORKERS:-8}" -c "KeepAlive Off" -D FOREGROUND'
    restart: always
    environment: {DOCUMENT_ROOT: /usr/share/spip, PHP_INI_SCAN_DIR: /etc/spip-php}
    ports: ["8080:8080"]
    volumes:
      - ./php.ini:/etc/spip-php/php.ini:ro
      - ${PACKAGES}/usr/share/php:/usr/share/php:ro
      - ${PACKAGES}/usr/share/spip/index.php:/usr/share/spip/index.php:ro
      - ${PACKAGES}/usr/share/spip/spip.php:/usr/share/spip/spip.php:ro
      - ${PACKAGES}/usr/share/spip/ecrire:/usr/share/spip/ecrire:ro
      - ${PACKAGES}/usr/share/spip/prive:/usr/share/spip/prive:ro
      - ${PACKAGES}/usr/share/spip/plugins-dist:/usr/share/spip/plugins-dist:ro
      - ${PACKAGES}/usr/share/spip/squelettes-dist:/usr/share/spip/squelettes-dist:ro
      - ${PACKAGES}/usr/share/spip/vendor:/usr/share/spip/vendor:ro
      - config:/usr/share/spip/config
      - ${PACKAGES}/usr/share/spip/config/spip:/usr/share/spip/config/spip:ro
      - tmp:/usr/share/spip/tmp
      - local:/usr/share/spip/local
      - images:/usr/share/spip/IMG
volumes: {config: {}, tmp: {}, local: {}, images: {}}
x-faultrun:
  # In place of an image.
  reads: [/etc/php, "${PACKAGES}"]
  # Until the site is installed, / gives status 503 and has no link to the wizard.
  http: {pages: [/ecrire/]}
