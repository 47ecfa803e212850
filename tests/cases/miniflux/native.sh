# Shows the races of this folder without the simulator. `../native` reads this file, and has the functions that it uses.

miniflux_ask() { curl -s --no-progress-meter --noproxy '*' -b cookies -c cookies -w ' status %{http_code}\n' "${@:2}" "http://127.0.0.1:8080/$1"; }
miniflux_token() { miniflux_ask "$1" | grep -oP 'name="csrf" value="\K[^"]+' | tail -n 1; }
# The check and the insert are so close that two requests meet once in some hundred attempts. So one curl sends six.
miniflux_same_category() { miniflux_ask 'category/save?[1-6]' --parallel --parallel-immediate -d "csrf=$token&title=c$1"; }
finding_miniflux_races() {
    start_postgres
    DATABASE_URL='postgres://postgres@127.0.0.1/postgres?sslmode=disable' LISTEN_ADDR=127.0.0.1:8080 RUN_MIGRATIONS=1 \
        CREATE_ADMIN=1 ADMIN_USERNAME=ann ADMIN_PASSWORD=test-only miniflux &>log &
    await listens 8080
    miniflux_ask login -d "csrf=$(miniflux_token '')&username=ann&password=test-only" >/dev/null
    token=$(miniflux_token category/create)
    race miniflux_same_category 'duplicate key.*status 500'
}
