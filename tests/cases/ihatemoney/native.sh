# Shows the races of this folder without the simulator. `../native` reads this file, and has the functions that it uses.

ihatemoney_bill='date=2020-01-01&what=tea&payer=1&payed_for=1&amount=1&bill_type=Expense&original_currency=XXX'
ihatemoney_post() { submit ann "$1" -d "csrf_token=$token&${2:-}"; }
ihatemoney_twice() { at_once "ihatemoney_post $1 '${2:-}'" "ihatemoney_post $1 '${2:-}'"; }

ihatemoney_member_twice() {
    ihatemoney_twice trip/members/add "name=m$1"
    mariadb_sql "select concat(count(*), ' members') from person where name = 'm$1'"
}
ihatemoney_bill_deleted_twice() {
    ihatemoney_post trip/add "$ihatemoney_bill" >/dev/null
    ihatemoney_twice "trip/delete/$(mariadb_sql 'select max(id) from bill')"
    mariadb_sql "select concat(count(*), ' bills') from bill"
}
ihatemoney_project_twice() {
    ihatemoney_twice create "name=p$1&password=test-only&contact_email=ann@example.com"
    mariadb_sql "select concat(count(*), ' project') from project where name = 'p$1'"
}
ihatemoney_debtor_removed_twice() {
    local bill
    ihatemoney_post trip/add "$ihatemoney_bill&payed_for=2" >/dev/null
    bill=$(mariadb_sql 'select max(id) from bill')
    ihatemoney_twice "trip/edit/$bill" "$ihatemoney_bill"
    mariadb_sql "select concat(count(*), ' debtor') from billowers where bill_id = $bill"
}
ihatemoney_project_deleted_twice() {
    ihatemoney_post create "name=d$1&password=test-only&contact_email=ann@example.com" >/dev/null
    ihatemoney_post "d$1/members/add" name=bob >/dev/null
    ihatemoney_twice "d$1/delete" password=test-only
    mariadb_sql "select concat(count(*), ' projects') from project where name = 'd$1'"
}
ihatemoney_member_reactivated_twice() {
    local last
    last=$(mariadb_sql 'update person set activated = 0 where id = 1; select max(id) from transaction')
    ihatemoney_twice trip/members/1/reactivate
    mariadb_sql "select concat(count(*), ' history entries') from transaction where id > $last"
}
ihatemoney_member_edited_and_project_deleted() {
    local member
    ihatemoney_post create "name=e$1&password=test-only&contact_email=ann@example.com" >/dev/null
    ihatemoney_post "e$1/members/add" name=bob >/dev/null
    member=$(mariadb_sql 'select max(id) from person')
    # The deletion first hashes the password, which takes as long as several edits.
    at_once "for name in {a..h}; do ihatemoney_post e$1/members/$member/edit name=\$name; done" \
        "ihatemoney_post e$1/delete password=test-only"
    mariadb_sql "select concat(count(*), ' projects') from project where name = 'e$1'"
}

finding_ihatemoney_races() {
    start_mariadb
    sed 's/@db/@127.0.0.1/' "$here/ihatemoney/ihatemoney.cfg" >settings.cfg
    # No setting turns off the download of exchange rates.
    echo 'from ihatemoney.currency_convertor import CurrencyConverter; CurrencyConverter.api_url = ""' >>settings.cfg
    export IHATEMONEY_SETTINGS_FILE_PATH=$PWD/settings.cfg
    python3 -c 'import ihatemoney.wsgi' &>log
    gunicorn --bind 127.0.0.1:8000 --workers 2 ihatemoney.wsgi:application &>>log &
    await listens 8000
    token=$(browse ann create | field csrf_token)
    ihatemoney_post create 'name=trip&password=test-only&contact_email=ann@example.com' | expect 'status 302'
    race_with_control ihatemoney_member_twice 'status 302 status 302 2 members'
    race_with_control ihatemoney_bill_deleted_twice 'status 500.* 0 bills'
    race_with_control ihatemoney_project_twice 'status 500.* 1 project'
    race_with_control ihatemoney_debtor_removed_twice 'status 500.* 1 debtor'
    race_with_control ihatemoney_project_deleted_twice 'status 500.* 0 projects'
    grep '^sqlalchemy.*Error' log | expect 'Duplicate entry'
    race_with_control ihatemoney_member_reactivated_twice 'status 302 status 302 2 history'
    race_with_control ihatemoney_member_edited_and_project_deleted 'status 500'
    grep -E '^sqlalchemy.*Error|Exception on' log | tail -n 2
}
