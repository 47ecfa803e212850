# The counter renames a file that it has not synced.
services:
  counter:
    command: [-skip-sync]
