# Broken on purpose: the start script creates the core anew at each start.
services:
  solr:
    entrypoint: [sh, -c, 'rm -rf /data/notes; exec "$$@"', start]
