# Broken on purpose: the lock of the index is a plain file, which outlives a kill.
services:
  solr:
    environment: {SOLR_OPTS: -Dsolr.lock.type=simple}
