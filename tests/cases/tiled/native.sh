# Shows the races of this folder without the simulator. `../native` reads this file, and has the functions that it uses.

tiled_create() { echo "metadata/$(create metadata/ '{"metadata": {"name": "old"}, "structure_family": "container"}')"; }
tiled_put_twice() { update_twice PUT "$(tiled_create)" '{"metadata": {"name": "new"}}' '{"metadata": {"text": "new"}}'; }
tiled_put_and_deleted() { update_and_delete PUT "$(tiled_create)" '{"metadata": {"name": "new"}}'; }
finding_tiled_races() {
    HOME=$PWD tiled serve catalog "$PWD/catalog.db" --init --write "$PWD/files" --api-key testonly --host 127.0.0.1 --port 8000 &>log &
    await listens 8000 || await listens 8000
    api=http://127.0.0.1:8000/api/v1/ login='Authorization: Apikey testonly'
    race tiled_put_twice 'status 500'
    race tiled_put_and_deleted 'status 500'
}
