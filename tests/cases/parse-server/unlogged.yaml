# Broken on purpose: the table is unlogged, so crash recovery empties it.
services:
  tune:
    command:
      - sh
      - -ec
      - |
        curl -fsS -H 'X-Parse-Application-Id: notes' --json '{"title": "", "text": ""}' http://parse:1337/parse/classes/Note
        psql -h db -U app -c 'alter table "Note" set unlogged'
    environment: {PATH: "/usr/lib/postgresql/15/bin:/usr/bin:/bin"}
    restart: on-failure
    depends_on: [parse]
