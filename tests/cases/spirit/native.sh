# Shows the races of this folder without the simulator. `../native` reads this file, and has the functions that it uses.

# Ann edits Bob's account while he saves his profile. The argument has further fields of her form.
spirit_edit_bob() {
    postgres_sql "update auth_user set first_name = 'old', is_active = true"
    at_once "django_post ann st/admin/user/edit/2/ 'username=bob&email=bob@example.com&timezone=UTC&$1'" \
        "django_post bob user/ 'first_name=new&timezone=UTC&notify_when=1'"
    postgres_sql 'select first_name, is_active from auth_user where id = 2'
}
spirit_name_is_lost() { spirit_edit_bob is_active=on; }
# A ban ends Bob's session, so he logs in again.
spirit_ban_is_lost() {
    postgres_sql 'update auth_user set is_active = true; truncate spirit_rl_cache'
    django_post bob user/login/ 'username=bob&password=test-only' >/dev/null
    spirit_edit_bob ''
}
spirit_topic_is_back() {
    django_post ann topic/moderate/undelete/1/ '' >/dev/null
    at_once "django_post ann topic/moderate/delete/1/ ''" "django_post bob topic/update/1/ 'title=t$1&category=2'"
    postgres_sql 'select is_removed from spirit_topic_topic'
}
spirit_flag_twice() {
    postgres_sql 'truncate spirit_comment_flag_flag, spirit_comment_flag_commentflag'
    django_post_twice ann comment/flag/1/create/ 'reason=0&body=spam'
    postgres_sql 'select count(*) from spirit_comment_flag_flag'
}
# Only the first save of a site inserts rows.
spirit_first_settings_twice() {
    postgres_sql 'truncate djconfig_config'
    django_post_twice ann st/admin/config/ 'site_name=new&comments_per_page=20&topics_per_page=20'
    postgres_sql "select value from djconfig_config where key = 'site_name'"
}

finding_spirit_races() {
    spirit startproject forum >/dev/null && cd forum
    start_django spirit user/login/
    postgres_sql 'update auth_user set is_superuser = false where id = 2'
    django_post bob topic/publish/ 'title=t&category=2&comment=text' | expect 'status 302'
    race_with_control spirit_name_is_lost 'status 302 status 302 old'
    race_with_control spirit_topic_is_back 'status 302 status 302 f'
    race_with_control spirit_flag_twice 'status 500.* 1'
    race_with_control spirit_first_settings_twice 'status 500.* new'
    race_with_control spirit_ban_is_lost 'status 302 status 302 new\|t'
}
