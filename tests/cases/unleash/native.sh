# Shows the races of this folder without the simulator. `../native` reads this file, and has the functions that it uses.

unleash_segment_twice() { post_twice segments "{\"name\": \"s$1\", \"constraints\": []}"; }
unleash_context_twice() { post_twice context "{\"name\": \"a$1\"}"; }
unleash_strategy_twice() { post_twice strategies "{\"name\": \"s$1\", \"parameters\": []}"; }
unleash_tag_type_twice() { post_twice tag-types "{\"name\": \"t$1\"}"; }
unleash_tag_twice() { post_twice tags "{\"type\": \"simple\", \"value\": \"t$1\"}"; }
unleash_user_twice() { post_twice user-admin "{\"email\": \"a$1@example.com\", \"rootRole\": 1}"; }
# All attempts share one user, since Unleash creates only 20 in a minute.
unleash_user_put_twice() {
    send PUT "$user" '{"name": "old", "email": "old@example.com", "rootRole": 1}' >/dev/null
    update_twice PUT "$user" '{"name": "new", "rootRole": 1}' '{"email": "new@example.com", "rootRole": 1}'
}
unleash_context_put_and_extended() {
    send POST context "{\"name\": \"b$1\", \"description\": \"old\"}" >/dev/null
    at_once "send PUT context/b$1 '{\"description\": \"new\"}'" "send POST context/b$1/legal-values '{\"value\": \"v\"}'" | grep -o 'status.*'
    send GET "context/b$1"
}
unleash_context_put_and_deleted() {
    send POST context "{\"name\": \"c$1\"}" >/dev/null
    update_and_delete PUT "context/c$1" '{"description": "new"}'
}
unleash_application_posted_and_deleted() {
    send POST "metrics/applications/a$1" '{"color": "red"}' >/dev/null
    update_and_delete POST "metrics/applications/a$1" '{"color": "blue"}'
}
finding_unleash_races() {
    start_postgres
    DATABASE_URL=postgres://postgres@127.0.0.1/postgres DATABASE_SSL=false CHECK_VERSION=false SEND_TELEMETRY=false HTTP_HOST=127.0.0.1 \
        UNLEASH_DEFAULT_ADMIN_USERNAME=admin UNLEASH_DEFAULT_ADMIN_PASSWORD=Test-only-1 node "$MODULES/unleash-server/dist/server.js" &>log &
    await listens 4242 || await listens 4242
    api=http://127.0.0.1:4242/api/admin/
    login="Cookie: $(curl -si --noproxy '*' http://127.0.0.1:4242/auth/simple/login --json '{"username": "admin", "password": "Test-only-1"}' |
        grep -oiP '^set-cookie: \K[^;]+')"
    user=user-admin/$(create user-admin '{"email": "old@example.com", "rootRole": 1}')

    race unleash_segment_twice 'status 201.*status 201'
    for attempt in unleash_{user_put_twice,context_put_and_extended}; do race "$attempt" "$update_is_lost"; done
    for attempt in unleash_{context,strategy,tag_type,tag,user}_twice; do race "$attempt" 'duplicate key.*status 500'; done
    for attempt in unleash_{context_put,application_posted}_and_deleted; do race "$attempt" 'status 500'; done
}
