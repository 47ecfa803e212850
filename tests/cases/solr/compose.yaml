services:
  solr:
    # Creates the core at the first start, as `solr-precreate` does in the image.
    command:
      - sh
      - -ec
      - |
        if [ ! -f /data/notes/core.properties ]; then
          mkdir -p /data/notes
          cp -r ${SOLR:?}/server/solr/configsets/_default/conf /data/notes
          sync; touch /data/notes/core.properties; sync
        fi
        exec solr start -f
    restart: always
    environment:
      SOLR_HOME: /data
      SOLR_LOGS_DIR: /tmp/logs
      SOLR_PID_DIR: /tmp
      SOLR_JETTY_HOST: 0.0.0.0
      SOLR_HEAP: 256m
      # These make a start cheaper.
      GC_TUNE: -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData
      SOLR_SECURITY_MANAGER_ENABLED: "false"
    ports: ["8983:8983"]
    volumes: ["cores:/data"]
volumes: {cores: {}}
