kinto_ask() { curl -s --noproxy '*' -u ann:test-only -w ' status %{http_code}\n' "http://127.0.0.1:8888/v1/buckets/b$1" "${@:2}"; }
kinto_start() {
    sed "s|app@db/app|postgres@127.0.0.1/postgres|; s|0.0.0.0|127.0.0.1|; s|= /files|= $PWD/files|" "$here/kinto/hunt.ini" >kinto.ini
    [ -d files ] || { kinto migrate --ini kinto.ini &>/dev/null && mkdir files; }
    "$@" kinto start --ini kinto.ini &>"$NATIVE_FOLDER/log" &
    await listens 8888 || await listens 8888
    kinto_ask '' -X PUT >/dev/null && kinto_ask /collections/c -X PUT >/dev/null
}
kinto_upload() { kinto_ask "/collections/c/records/$1/attachment" -F "attachment=contents;filename=$1.txt"; }

# The uploads go on until the power fails.
kinto_before() {
    start_postgres && kinto_start && sync -f .
    for number in $(seq 100); do kinto_upload "$number" >/dev/null && sleep 2; done
}
kinto_after() {
    start_postgres && kinto_start
    kinto_ask /collections/c/records | grep -oP '"filename": ?"\K[^"]+' | tac | (cd files && xargs stat -c 'listed: %n, %s bytes')
}
finding_kinto_attachment() { around_power_loss 45 kinto_before kinto_after | expect 'txt, 0 bytes'; }

# Races. Each function makes one attempt in the collection `$kinto_items`, and its writes name the version that they have read.
kinto_write() { kinto_ask "$1" -H "If-Match: \"$2\"" -X "${@:3}" | grep -o 'status .*'; }
kinto_race() {
    local item=$kinto_items$1 version
    version=$(kinto_ask "$item" -X PUT --json '{"data": {"name": "old", "text": "old"}}' | grep -oP '"last_modified": ?\K\d+')
    at_once "kinto_write $item $version PATCH --json '{\"data\": {\"name\": \"new\"}}'" "kinto_write $item $version $2"
    kinto_ask "$item"
}
kinto_patched_twice() { kinto_race "a$1" "PATCH --json '{\"data\": {\"text\": \"new\"}}'"; }
kinto_patched_and_deleted() { kinto_race "b$1" DELETE; }

finding_kinto_races() {
    start_postgres
    sed 's|app@db/app|postgres@127.0.0.1/postgres|; s|0.0.0.0|127.0.0.1|' "$here/kinto/kinto.ini" >kinto.ini
    kinto migrate --ini kinto.ini &>/dev/null
    kinto start --ini kinto.ini &>"$NATIVE_FOLDER/log" &
    await listens 8888 || await listens 8888
    kinto_ask '' -X PUT >/dev/null && kinto_ask /collections/c -X PUT >/dev/null

    # The first are buckets, whose names begin with that of the bucket above.
    for kinto_items in '' /collections/ /groups/ /collections/c/records/; do
        echo "/v1/buckets/b$kinto_items"
        race kinto_patched_twice 'status 200.*status 200.*"old".*status 200'
        race kinto_patched_and_deleted 'status 200.*status 200.*status 200'
    done
}
