# Shows the races of this folder without the simulator. `../native` reads this file, and has the functions that it uses.

# Both users edit the same revision. In series, the second is asked to review a merge.
django_wiki_edit_twice() {
    local revision
    revision=$(postgres_sql 'select current_revision_id from wiki_article')
    local form="title=Home&current_revision=$revision&save=1"
    at_once "django_post ann _edit/ '$form&content=ann$revision'" "django_post bob _edit/ '$form&content=bob$revision'"
    postgres_sql "select count(*) || ' revisions' from wiki_articlerevision where previous_revision_id = $revision"
}
django_wiki_subscribe_twice() {
    postgres_sql 'set client_min_messages = warning; truncate nyt_subscription cascade'
    django_post_twice ann '_settings/?f=form1' "$subscription"
    postgres_sql "select count(*) || ' subscriptions' from nyt_subscription"
}

finding_django_wiki_races() {
    start_django django-wiki _accounts/login/
    django_post ann create-root/ title=Home | expect 'status 302'
    race_with_control django_wiki_edit_twice 'status 302 status 302 2 revisions'
    race_with_control django_wiki_edit_twice 'status 500'

    browse ann _settings/ >/dev/null
    subscription="edit=on&settings=$(postgres_sql 'select id from nyt_settings where user_id = 1')"
    race_with_control django_wiki_subscribe_twice 'status 500'
    race_with_control django_wiki_subscribe_twice 'status 302 status 302 2 subscriptions'
    # The duplicate breaks later changes, even after Ann has unsubscribed.
    for form in "$subscription&edit_email=on" "${subscription#edit=on&}" "$subscription"; do
        django_post ann '_settings/?f=form1' "$form"
    done | tr '\n' ' ' | expect 'status 500 status 302 status 500'
}
