prefect_sql() { psql -h 127.0.0.1 -U postgres -Atc "$1"; }
prefect_is_waiting() { prefect_sql 'select command from pg_stat_progress_create_index' | grep -q CONCURRENTLY; }
prefect_configure() {
    export PREFECT_HOME=$PWD/home PREFECT_API_DATABASE_CONNECTION_URL=postgresql+asyncpg://postgres@127.0.0.1/postgres
    export DO_NOT_TRACK=1 PREFECT_SERVER_ANALYTICS_ENABLED=false PREFECT_CLOUD_ENABLE_ORCHESTRATION_TELEMETRY=false
}

# A long query makes the migration wait for its first index, so that the kill finds it there.
finding_prefect_slug() {
    prefect_configure
    start_postgres
    "$OLD/bin/prefect" server database upgrade --yes | expect succeeded
    prefect_sql 'select pg_sleep(600)' &>/dev/null &
    setsid prefect server start --no-services --no-ui &>log &
    for _ in $(seq 10); do await prefect_is_waiting 2>/dev/null && break; done
    kill -KILL -- "-$!"
    prefect_sql "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'PgSleep'" >/dev/null
    timeout 200 prefect server start --no-services --no-ui 2>&1 | grep -E 'Error|startup' |
        expect 'column "slug" of relation "deployment_schedule" already exists'
}

# Prints the number of task runs that two equal creates leave. In series, the second returns the first.
prefect_task_run_twice() {
    local create="curl -s --noproxy '*' -o /dev/null http://127.0.0.1:4200/api/task_runs/"
    create+=" --json '{\"task_key\": \"k$1\", \"dynamic_key\": \"1\"}'"
    if [ "$1" = series ]; then eval "$create && $create"; else at_once "$create" "$create"; fi
    echo "rows: $(prefect_sql "select count(*) from task_run where task_key = 'k$1'")"
}
prefect_pool_read_and_deleted() {
    send POST work_pools/ "{\"name\": \"p$1\"}" >/dev/null
    at_once "send GET work_pools/p$1" "send DELETE work_pools/p$1"
}
prefect_deployment_paused_and_deleted() {
    local deployment
    deployment=deployments/$(create deployments/ "{\"name\": \"d$1\", \"flow_id\": \"$flow\"}")
    at_once "send POST $deployment/pause_deployment" "send DELETE $deployment"
}
finding_prefect_races() {
    prefect_configure && start_postgres
    prefect server start --no-services --no-ui &>log &
    for _ in $(seq 10); do await listens 4200 2>/dev/null && break; done
    prefect_task_run_twice series | expect 'rows: 1'
    race prefect_task_run_twice 'rows: 2'

    api=http://127.0.0.1:4200/api/ login=Authorization:
    flow=$(create flows/ '{"name": "f"}')
    for attempt in prefect_{pool_read,deployment_paused}_and_deleted; do race "$attempt" 'status 500'; done
}
