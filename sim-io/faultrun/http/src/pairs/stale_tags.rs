//! Checks in series that a write with an outdated `If-Match` is refused.
//!
//! No pair can show this: a server that ignores the header does the same at once as in series.

use std::time::Duration;

use sim_io::time::sleep;
use sim_runtime::check::{Reason, Why};

use super::attempt::{Target, has_tag, with_tag};
use super::moves::{Move, Role, TEXTS};
use super::reports::check;
use crate::checks::scope::with_plain_keys;
use crate::client::call::without_secrets;
use crate::context::world::note;
use crate::items::item::{Item, State};
use crate::items::store::Store;
use crate::plan::request::{Method, Request, VALUE};

/// For a server that gives no tags. It is a number, since many servers parse it as a version.
const INVENTED_TAG: &str = "\"987654\"";
/// A tag may be a time in seconds.
const TICK: Duration = Duration::from_millis(1_100);

/// Tries each write for which the document has the header, or the server demands it.
pub(super) async fn try_writes(target: &Target<'_, '_>) {
    let collection = target.collection();
    let Some(update) = collection.update.as_ref().map(|change| &change.request) else { return };
    let other_update = collection.offered.updates.iter().find(|it| it.method != update.method);
    let delete = collection.delete.as_ref().map(|change| &change.request);

    let is_guarded =
        |write: &&Request| has_tag(write) || collection.offered.tagged_methods.contains(&write.method);
    for write in [Some(update), other_update, delete].into_iter().flatten().filter(is_guarded) {
        let moves = [update, write].map(|request| Move { role: Role::Update, request: request.clone() });
        let Ok(subject) = target.prepare(&moves).await else { return };

        try_write(target.stores[0], &subject.items[0], update, write).await;
        target.clean_up(subject).await;
    }
}

/// Reads the tag of `item`, outdates it with `update`, and sends it with `write`.
async fn try_write(store: &Store<'_>, item: &Item, update: &Request, write: &Request) -> Option<()> {
    let current_tag = async || Some(store.read(item).await.ok()??.call.success()?.header("etag")?.to_owned());
    let values = item.values(State::Updated);
    let old = current_tag().await;

    sleep(TICK).await;
    // RFC 9110 lets a server accept a stale write that changes nothing, so the two have different texts.
    let first = update.filled(&[(VALUE.to_owned(), TEXTS[0].into())].into());
    let path = update.path.replace(VALUE, TEXTS[0]);
    store.session.send(&Request { path, body: first.body, ..update.clone() }, &values).await.success()?;
    sleep(store.collection.lag).await;
    let has_new_tag = old.is_some() && current_tag().await != old;

    let call = store.session.send(&with_tag(write, old.as_deref().unwrap_or(INVENTED_TAG)), &values).await;
    call.success()?;
    sleep(store.collection.lag).await;
    let effect = if write.method == Method::Delete { State::Absent } else { State::Updated };
    store.shows(item, effect).await.then_some(())?;

    let name = with_plain_keys(&without_secrets(write).to_string());
    if has_new_tag {
        let why = Why::with_help(
            format!(
                "{name} ignores `If-Match`: with the `ETag` from before an update, it gets {} and takes effect",
                call.result()
            ),
            "answer with status 412, or remove the header from the document",
        );
        check().undecided(Reason::Inconclusive, why);
    } else {
        note(&format!("a wrong `If-Match` is accepted, and no read has an `ETag` that changes: {name}"));
    }
    Some(())
}
