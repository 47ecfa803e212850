//! Finds the OpenAPI document of a server, and the path under which its operations are served.

use std::collections::{BTreeSet, VecDeque};

use sim_runtime::details::Details;

use super::answer::{Answer, Silence};
use super::html::without_query;
use super::session::Session;
use crate::model::http::plan::Plan;
use crate::model::http::{Api, Document, may_harm};
use crate::openapi;

/// Where common frameworks serve it, or a page that names it.
const USUAL_PATHS: &str = "/ /openapi.json /swagger.json /openapi.yaml /api/openapi.json /api/v1/openapi.json \
    /api/swagger.json /v3/api-docs /v2/api-docs /swagger.v1.json /swagger/v1/swagger.json /swagger/doc.json \
    /swagger.yaml /api/schema/ /api-json /api-docs /q/openapi /openapi /documentation/json /docs /api/docs";
/// With the paths that these pages name.
const MOST_REQUESTS: usize = 32;

/// The requests of the document, with their full paths. The error concerns a document that the file has `named`.
pub(super) async fn find(
    session: &Session<'_>,
    named: Option<&Document>,
    plan: &mut Plan,
) -> Result<Api, Details> {
    let (api, place) = match named {
        Some(Document::OfFile(api)) => (api.clone(), String::new()),
        Some(Document::Served(path)) => {
            let call = session.get(path).await;
            let answer = call.success().ok_or_else(|| super::refusal("`openapi`", &call))?;
            let unusable =
                |why| Details::new(format!("cannot use the document {path} of {}: {why}", session.name()));
            (openapi::read(&answer.text).map_err(unusable)?, path.clone())
        }
        None => search(session, plan).await.unwrap_or_default(),
    };
    Ok(with_base(session, api, &place).await)
}

async fn search(session: &Session<'_>, plan: &mut Plan) -> Option<(Api, String)> {
    let (mut paths, mut tried) =
        (VecDeque::from_iter(USUAL_PATHS.split(' ').map(str::to_owned)), BTreeSet::new());
    while let Some(path) = paths.pop_front().filter(|_| tried.len() < MOST_REQUESTS) {
        if session.skips(&path) || !tried.insert(path.clone()) {
            continue;
        }
        let (call, name) = (session.get(&path).await, format!("the document {path} of {}", session.name()));
        match call.success() {
            Some(answer) if openapi::resembles_document(&answer.text) => match openapi::read(&answer.text) {
                Ok(api) => return Some((api, path)),
                Err(why) => plan.leave_out(name, why),
            },
            Some(answer) => named_in(session, answer).for_each(|path| paths.push_front(path)),
            None if matches!(call.outcome, Err(Silence::TooLarge)) => {
                plan.leave_out(name, format!("it is larger than {} MiB", openapi::MAX_BYTES >> 20));
            }
            None => {}
        }
    }
    None
}

/// Swagger UI and its like have the path in a script or an attribute.
fn named_in(session: &Session<'_>, page: &Answer) -> impl Iterator<Item = String> {
    let may_be_path = |text: &&str| {
        let is_asset = [".js", ".css", ".png"].iter().any(|end| without_query(text).ends_with(end));
        let is_named = ["openapi", "swagger", "api-docs"].iter().any(|word| text.contains(word));
        is_named && !is_asset && text.contains(['/', '.']) && !text.contains([' ', '<', '\n'])
    };
    page.text.split(['"', '\'']).filter(may_be_path).filter_map(|link| session.local(page, link)).take(3)
}

/// Documents often name the server of another installation, or none. So the folder of the document, at `place`, and the usual
/// bases are tried too.
async fn with_base(session: &Session<'_>, mut api: Api, place: &str) -> Api {
    let (folder, declared) = (without_query(place).rsplit_once('/').unwrap_or_default().0, api.base.clone());
    let mut bases = vec![declared.as_str(), folder, "", "/api"];
    bases.dedup();
    'bases: for base in &bases {
        let samples = api.pages.iter().filter(|page| *page != "/").map(|page| format!("{base}{page}"));
        for path in samples.filter(|path| !may_harm(path) && !session.skips(path)).take(3) {
            if session.get(&path).await.answer().is_some_and(|it| it.status != 404 && !it.is_markup()) {
                api.base = (*base).to_owned();
                break 'bases;
            }
        }
    }
    api.pages.iter_mut().for_each(|path| path.insert_str(0, &api.base));
    api.pages.retain(|path| path != place);
    let with_base = |name: &String| name.replacen(' ', &format!(" {}", api.base), 1);
    api.unused.iter_mut().for_each(|(name, _)| *name = with_base(name));
    for candidate in &mut api.candidates {
        candidate.name = with_base(&candidate.name);
        candidate.requests_mut().for_each(|request| request.path.insert_str(0, &api.base));
    }
    api
}
