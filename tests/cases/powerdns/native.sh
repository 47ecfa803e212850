# Shows the races of this folder without the simulator. `../native` reads this file, and has the functions that it uses.

powerdns_zone_twice() { post_twice zones "{\"kind\": \"Native\", \"name\": \"a$1.example.com.\"}"; }
powerdns_notified_and_deleted() {
    send POST zones "{\"kind\": \"Native\", \"name\": \"b$1.example.com.\"}" >/dev/null
    at_once "send PUT zones/b$1.example.com./notify" "send DELETE zones/b$1.example.com."
}
finding_powerdns_races() {
    sqlite3 pdns.db </usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql
    pdns_server --config-dir=. --socket-dir=. --security-poll-suffix= --disable-syslog --local-address=127.0.0.1 \
        --launch=gsqlite3 --gsqlite3-database=pdns.db --api --api-key=test-only --webserver --webserver-address=127.0.0.1 &>log &
    await listens 8081
    api=http://127.0.0.1:8081/api/v1/servers/localhost/ login='X-API-Key: test-only'
    race powerdns_zone_twice 'status 500'
    race powerdns_notified_and_deleted 'status 500'
}
