# Broken on purpose: the start script refuses to run while a pid file exists.
services:
  wiki:
    entrypoint:
      - sh
      - -c
      - if [ -e /tmp/apache.pid ]; then echo Apache is already running >&2; exit 1; fi; exec "$$@"
      - start
