//! Finds a body of a create that the server accepts three times.

use std::rc::Rc;

use serde_json::Value;

use super::assembly::{Fact, assuming};
use super::rules::{MOST_REPAIRS, Setback, rejection};
use super::{examples, repairs};
use crate::client::call::Call;
use crate::items::ids::Origin;
use crate::items::item::Item;
use crate::items::listing::Listing;
use crate::items::store::Store;
use crate::plan::learned::Change;
use crate::plan::request::{ID, Request};

pub(super) struct Created {
    /// The index of the body that was accepted, perhaps after corrections.
    pub(super) body: usize,
    pub(super) facts: [Fact; 2],
    pub(super) items: Vec<Item>,
}

/// Tries the `bodies` in their order. Gives up if a create costs more than `most_cost` system calls.
pub(super) async fn learn(store: &Store<'_>, bodies: &[Request], most_cost: u64) -> Result<Created, Setback> {
    let offered = &store.collection.offered;
    let mut refused: Option<(usize, Rc<Call>)> = None;
    let mut is_final = false;

    'bodies: for (body, mut request) in bodies.iter().cloned().enumerate() {
        for _ in 0..=MOST_REPAIRS {
            let call = match three_items(store, &request, most_cost).await {
                Ok(items) => return Ok(Created { body, facts: facts_of(request, &items), items }),
                Err(call) => call,
            };
            if call.is_accepted() {
                let rejection = rejection("one create costs as much as the other requests of a seed", [call]);
                return Err(Setback { rejection, is_final: true });
            }

            // The last correction of the best body shows what is still wrong. One that passes the validation and then fails says more.
            refused.take_if(|(best, known)| {
                !known.is_server_error() && (*best == body || call.is_server_error())
            });
            refused.get_or_insert((body, call.clone()));

            is_final = call.has_no_effect() || matches!(call.status(), None | Some(401 | 405));
            if is_final {
                break 'bodies;
            }

            match repairs::corrected(&request, &call, &offered.creates).filter(|_| !offered.is_declared) {
                Some(corrected) => request = corrected,
                None => break,
            }
        }
    }

    let call = refused.map(|(_, call)| call);
    let result = call.as_ref().map(|call| call.result()).unwrap_or_default();
    Err(Setback { rejection: rejection(format!("a create gets {result}"), call), is_final })
}

/// The error is a create that was refused, or has cost too much.
async fn three_items(store: &Store<'_>, request: &Request, most_cost: u64) -> Result<Vec<Item>, Rc<Call>> {
    let store = assuming(store, [Fact::Create(Change { request: request.clone(), receipt: None })]);
    for _ in 0..3 {
        let call = store.create(0).await.writes.remove(0).call;
        if !call.is_accepted() || call.cost > most_cost {
            return Err(call);
        }
    }
    Ok(store.items.take())
}

fn facts_of(request: Request, items: &[Item]) -> [Fact; 2] {
    let [before, last] = [1, 2].map(|index| &items[index].writes[0].call);
    let receipt = last.answer().and_then(|answer| answer.receipt(&items[2].marker));

    [
        Fact::Create(Change { request, receipt }),
        Fact::CreateCost { latency: last.latency, reached: &before.reached & &last.reached },
    ]
}

/// Creates that imitate an item of `listing`.
pub(super) async fn like_listed(store: &Store<'_>, listing: &Listing) -> Vec<Request> {
    // The first items are often built in, and of a kind that users cannot create. An envelope can have smaller arrays, such as links.
    let size = |json: &&Value| json.as_object().map(|members| members.len());
    let Some(element) = listing.elements.iter().map(|it| &it.json).max_by_key(size) else {
        return Vec::new();
    };

    let whole = read_of(store, element).await;
    examples::creates(&store.collection.offered.creates, whole.as_ref().unwrap_or(element))
}

/// The whole item, of which a list may have only a summary or the name.
async fn read_of(store: &Store<'_>, element: &Value) -> Option<Value> {
    let offered = &store.collection.offered;
    let origin = Origin { json: element, location: None, marker: "" };
    let id = origin.id(origin.guesses(&offered.id).first()?)?;

    let call = store.session.send(offered.read.as_ref()?, &[(ID.to_owned(), id)].into()).await;
    Some(call.success()?.json().clone()).filter(Value::is_object)
}
