# Shows the races of this folder without the simulator. `../native` reads this file, and has the functions that it uses.

# The body of a new item in the collection `$items`, with a name. Serializers ignore the fields of other collections.
django_item() {
    jq -nc --arg name "$1" --arg ticket "${api}api/tickets/1/" \
        '{$name, slug: $name, title: $name, body: $name, text: $name, color: "#336699", owner: 1, project: 1, labels: [1], priority: 1, $ticket}'
}
django_create() { send POST "api/$items/" "$(django_item "$1")" | grep -oP '("id":|/comments/)\K\d+' | sed "s|.*|api/$items/&/|"; }
django_project_twice() { post_twice api/projects/ "$(django_item "a$1")"; }
django_patched_twice() {
    update_twice PATCH "$(django_create "old$1")" "{\"name\": \"new$1\", \"title\": \"new\"}" "{\"slug\": \"new$1\", \"body\": \"new\"}"
}
django_patched_and_deleted() { update_and_delete PATCH "$(django_create "b$1")" "{\"name\": \"c$1\", \"body\": \"new\", \"text\": \"new\"}"; }
finding_frameworks_django_races() {
    cp -r "$here/frameworks/tracker" . && sed -i "s|/data|$PWD|" tracker/settings.py
    export DJANGO_SETTINGS_MODULE=tracker.settings
    python -m django migrate --run-syncdb >/dev/null
    python -m django runserver --noreload 127.0.0.1:8000 &>log &
    await listens 8000
    local account='{"username": "ann", "password": "test-only"}'
    api=http://127.0.0.1:8000/ login=Authorization:
    send POST auth/users/ "$account" >/dev/null
    login="Authorization: Token $(send POST auth/token/login/ "$account" | grep -oP '"auth_token":"\K\w+')"
    for items in projects labels tickets; do django_create first >/dev/null; done

    race django_project_twice 'status 500'
    for items in projects tickets; do echo "$items" && race django_patched_twice "$update_is_lost"; done
    for items in projects labels tickets comments; do echo "$items" && race django_patched_and_deleted "$item_is_back"; done
}

# The body of an item in any collection. An update must change a field, or nothing is written.
fastapi_item() {
    jq -nc --arg name "$1" '{$name, title: $name, note: $name, full_name: $name, words_read: ($name | length), email: "ann@example.com", stars: 1,
        born: "2000-01-01", due: "2036-01-01T00:00:00Z", isbn: "978-0000000000", binding: "hardcover", author_id: 1, book_id: 1, reader_id: 1}'
}
fastapi_put_and_deleted() { update_and_delete PUT "$items/$(create "$items" "$(fastapi_item old)")" "$(fastapi_item newer)"; }
finding_frameworks_fastapi_races() {
    sed "s|/data/|$PWD/|" "$here/frameworks/library.py" >library.py
    uvicorn library:app --host 127.0.0.1 --port 8000 &>log &
    await listens 8000
    api=http://127.0.0.1:8000/ login=Authorization:
    send POST signup '{"email": "ann@example.com", "password": "test-only-1"}' >/dev/null
    login="Authorization: Bearer $(curl -s --noproxy '*' "${api}token" -d 'username=ann@example.com&password=test-only-1' | jq -r .access_token)"
    for items in authors books readers; do create "$items" "$(fastapi_item first)" >/dev/null; done
    for items in authors books loans ratings; do echo "$items" && race fastapi_put_and_deleted 'status 500'; done
}
