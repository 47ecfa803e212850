# Broken on purpose: the texts are in a MyISAM table, which is never synced.
services:
  convert:
    command: mariadb --no-defaults -h db -u app -ptest-only app -e 'alter table text engine = MyISAM'
    restart: on-failure
    depends_on: {install: {condition: service_completed_successfully}}
  wiki:
    depends_on: {convert: {condition: service_completed_successfully}}
