# Shows the races of this folder without the simulator. `../native` reads this file, and has the functions that it uses.

postfixadmin_cli() { php /usr/share/postfixadmin/scripts/postfixadmin-cli.php "$@" >>log; }
postfixadmin_start() {
    start_mariadb
    mkdir config cache
    cp /etc/postfixadmin/config.inc.php "$here"/postfixadmin/*.php config
    mount --bind config /etc/postfixadmin && mount --bind cache /usr/share/postfixadmin/templates_c
    export POSTFIXADMIN_DB_{TYPE=mysqli,HOST=127.0.0.1,NAME=app,USER=app,PASSWORD=test-only}
    php /usr/share/postfixadmin/public/upgrade.php &>log
    postfixadmin_cli admin add ann@example.com --superadmin 1 --active 1 --password test-only-42 --password2 test-only-42
    postfixadmin_cli domain add example.com
    PHP_CLI_SERVER_WORKERS=4 php -d "session.save_path=$PWD" -S 127.0.0.1:8000 -t /usr/share/postfixadmin/public &>>log &
    await listens 8000
}
# PHP locks a session, so each request needs its own login.
postfixadmin_login() {
    submit "$1" login.php -d "token=$(browse "$1" login.php | field token)&fUsername=ann@example.com&fPassword=test-only-42" | expect 'status 302'
    browse "$1" 'edit.php?table=alias' | field token >"$1.token"
}

postfixadmin_alias_edited_and_disabled() {
    local alias=abuse@example.com
    mariadb_sql "update alias set goto = 'old@example.com', active = 1"
    at_once "submit first 'edit.php?table=alias&edit=$alias' -d 'token=$(<first.token)&value[goto]=new@example.com&value[active]=1'" \
        "submit second 'editactive.php?table=alias&id=$alias&active=0&token=$(<second.token)'"
    mariadb_sql "select goto, active from alias where address = '$alias'"
}
postfixadmin_alias_deleted_and_disabled() {
    local alias=a$1@example.com
    mariadb_sql "insert into alias (address, goto, domain) values ('$alias', 'old@example.com', 'example.com')"
    at_once "submit first delete.php -d 'table=alias&delete=$alias&token=$(<first.token)'" \
        "submit second 'editactive.php?table=alias&id=$alias&active=0&token=$(<second.token)'"
    mariadb_sql "select concat(count(*), ' aliases') from alias where address = '$alias'"
}

finding_postfixadmin_races() {
    postfixadmin_start
    postfixadmin_login first && postfixadmin_login second
    race_with_control postfixadmin_alias_edited_and_disabled 'status 302 status 302 old'
    race_with_control postfixadmin_alias_deleted_and_disabled 'status 500.* 0 aliases'
    grep Fatal log | expect 'TypeError: join'
}
