# Gitea with SQLite, in the current folder. It refuses to run as root.
gitea_run() {
    setpriv --reuid nobody --regid nogroup --clear-groups env USER=nobody HOME="$PWD" timeout --foreground 60 gitea -w "$PWD" -c "$PWD/app.ini" "$@"
}
gitea_configure() {
    sed '/^\[repository\]/,+1d; s/= postgres/= sqlite3/; s|^ROOT_URL.*|HTTP_ADDR = 127.0.0.1|' "$here/gitea/app.ini" >app.ini
    chown -R nobody .
}
gitea_ask() { curl -s --noproxy '*' -u ann:test-only -o /dev/null -w "$1: %{http_code}, %{size_download} bytes\n" "http://127.0.0.1:3000/$2" "${@:3}"; }
gitea_start() {
    gitea_run web &>"$NATIVE_FOLDER/log" &
    await listens 3000 && await grep -q 'Issue Indexer Initialization took' "$NATIVE_FOLDER/log"
}

# The repository is synced. A commit and a package follow.
gitea_before() {
    gitea_configure && gitea_start
    gitea_run admin user create --username ann --email ann@example.com --password test-only --must-change-password=false >/dev/null
    gitea_ask repository api/v1/user/repos --json '{"name": "r", "auto_init": true}'
    sync -f .
    gitea_ask commit api/v1/repos/ann/r/contents/new --json '{"content": "eAo="}'
    gitea_ask file api/v1/repos/ann/r/contents/new
    gitea_ask package api/packages/ann/generic/p/1/file -T - <<<contents
    wait
}
gitea_after() {
    gitea_start
    gitea_ask file api/v1/repos/ann/r/contents/new
    gitea_ask 'older file' api/v1/repos/ann/r/contents/README.md
    gitea_ask package api/packages/ann/generic/p/1/file
    echo "$(find data/gitea-repositories -path '*/objects/??/*' -empty | wc -l) empty objects"
}
gitea_power_loss() { around_power_loss 30 gitea_before gitea_after | tr '\n' ' '; }
finding_gitea_commit() { gitea_power_loss | expect 'commit: 201.*file: 200.*power loss --- file: [45].* [1-9] empty objects'; }
finding_gitea_upload() { gitea_power_loss | expect 'package: 201.*power loss.* package: 200, 0 bytes'; }

# The power fails after the first start. The files in the arguments are synced, since only the first damage shows.
gitea_first_start() { gitea_configure && gitea_start && sync app.ini "$@" && echo started && wait; }
gitea_second_start() { around_power_loss 25 "gitea_first_start $*" "gitea_run web" | grep -E '^started|\[F\]' | tr '\n' ' '; }
finding_gitea_key() { gitea_second_start | expect 'started.*no valid PEM data'; }
finding_gitea_index() { gitea_second_start data/jwt/private.pem | expect 'started.*unexpected end of JSON input'; }

# Races, with PostgreSQL. Each function makes one attempt.
gitea_api() { curl -s --noproxy '*' -u ann:test-only -w ' status %{http_code}\n' "http://127.0.0.1:3000/api/v1/$1" "${@:2}"; }
gitea_twice() { at_once "gitea_api $1 --json '$2'" "gitea_api $1 --json '$2'"; }
gitea_team_twice() { gitea_twice orgs/o/teams "{\"name\": \"t$1\", \"permission\": \"admin\"}"; }
gitea_organization_twice() { gitea_twice orgs "{\"username\": \"o$1\"}"; }
gitea_repository_twice() { gitea_twice user/repos "{\"name\": \"r$1\"}"; }
gitea_repository_of_organization_twice() { gitea_twice orgs/o/repos "{\"name\": \"r$1\"}"; }
gitea_rule_twice() { gitea_twice repos/ann/r/branch_protections "{\"rule_name\": \"a$1\"}"; }
gitea_rule_patched_and_deleted() {
    local rules=repos/ann/r/branch_protections
    gitea_api $rules --json "{\"rule_name\": \"b$1\"}" >/dev/null
    at_once "gitea_api $rules/b$1 -X PATCH --json '{}'" "gitea_api $rules/b$1 -X DELETE"
}
gitea_label_patched_twice() {
    local label
    label=$1/labels/$(gitea_api "$1/labels" --json '{"name": "old", "description": "old", "color": "#00aabb"}' | grep -oP '"id":\K\d+')
    at_once "gitea_api $label -X PATCH --json '{\"name\": \"new\"}'" "gitea_api $label -X PATCH --json '{\"description\": \"new\"}'" |
        grep -o 'status .*'
    gitea_api "$label"
}
gitea_label_of_organization() { gitea_label_patched_twice orgs/o; }
gitea_label_of_repository() { gitea_label_patched_twice repos/ann/r; }
gitea_team_patched_twice() {
    local team
    team=$(create orgs/o/teams "{\"name\": \"old$1\", \"description\": \"old\", \"permission\": \"admin\"}")
    update_twice PATCH "teams/$team" "{\"name\": \"new$1\"}" '{"description": "new"}'
}
gitea_rule_patched_twice() {
    local rules=repos/ann/r/branch_protections
    send POST $rules "{\"rule_name\": \"c$1\", \"protected_file_patterns\": \"old\", \"unprotected_file_patterns\": \"old\"}" >/dev/null
    update_twice PATCH "$rules/c$1" '{"protected_file_patterns": "new"}' '{"unprotected_file_patterns": "new"}'
}
gitea_attach() { gitea_api repos/ann/r/issues/1/assets -F "attachment=text;filename=$1.txt" | grep -o 'status .*'; }
gitea_attachment_twice() {
    at_once "gitea_attach $1" "gitea_attach $1"
    postgres_sql "select count(*) || ' stored' from attachment where name = '$1.txt'"
}

finding_gitea_races() {
    gitea_configure && start_postgres
    sed -i 's/= sqlite3/= postgres/; s/^HOST = .*/HOST = 127.0.0.1/; s/^USER = .*/USER = postgres/; s/^NAME = .*/NAME = postgres/' app.ini
    gitea_start
    gitea_run admin user create --username ann --email ann@example.com --password test-only --must-change-password=false >/dev/null
    gitea_api orgs --json '{"username": "o"}' >/dev/null && gitea_api user/repos --json '{"name": "r"}' >/dev/null

    api=http://127.0.0.1:3000/api/v1/ login="Authorization: Basic $(printf ann:test-only | base64)"
    send POST repos/ann/r/issues '{"title": "t"}' >/dev/null

    race_with_control gitea_rule_patched_twice "$update_is_lost"
    race_with_control gitea_attachment_twice 'status 500.* 2 stored'
    grep -o 'the issue is already changed' log | expect changed
    race gitea_team_twice 'status 201.*status 201'
    race gitea_team_patched_twice "$update_is_lost"
    for attempt in gitea_label_of_{organization,repository}; do race "$attempt" 'status 200.*status 200.*"old"'; done
    for attempt in gitea_{organization,repository,repository_of_organization,rule}_twice gitea_rule_patched_and_deleted; do
        race "$attempt" 'status 500'
    done
}
