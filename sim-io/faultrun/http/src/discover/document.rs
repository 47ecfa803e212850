//! Finds the OpenAPI document of a server, and the path under which its operations are served.

use std::cell::LazyCell;
use std::collections::{BTreeSet, VecDeque};

use sim_runtime::details::Details;

use crate::client::answer::{Answer, Silence};
use crate::client::html::without_query;
use crate::client::session::Session;
use crate::context::waiting::Waiting;
use crate::openapi;
use crate::plan::gaps::{Gap, Topic};
use crate::plan::learned::{Plan, Site};
use crate::plan::{Api, Candidate, Document, Http, Lookup, may_harm};

/// Where common frameworks serve it, or a page that names it.
const USUAL_PATHS: &str = "/ /openapi.json /swagger.json /openapi.yaml /api/openapi.json /api/v1/openapi.json \
    /api/swagger.json /v3/api-docs /v2/api-docs /swagger.v1.json /swagger/v1/swagger.json /swagger/doc.json \
    /swagger.yaml /api/schema/ /api-json /api-docs /q/openapi /openapi /documentation/json /docs /api/docs \
    /docs/openapi.json";
/// These follow, as long as the requests are cheap.
const RARER_PATHS: &str = "/docs-json /api/docs-json /docs/swagger.json /api/docs/openapi.json /api-docs.json /api/v1/swagger.json \
    /api/v2/openapi.json /api/openapi.yaml /openapi.yml /schema/ /api/v1/schema/ /swagger/?format=openapi /swagger /swagger-ui/ \
    /api/swagger /redoc /apispec_1.json /api/spec.yaml /api/spec.json";
/// With the paths that these pages name.
const MOST_REQUESTS: usize = 56;
/// A server that refuses more of these paths also refuses those that it does not have.
const MOST_WITHHELD: usize = 3;

const NAME_A_COPY: &str = "put a valid copy into the project, and name it in `openapi` under `http`";

/// The requests of the document, with their full paths. The error concerns a document that the file has `named`.
pub(crate) async fn find(
    session: &Session<'_>,
    http: &Http,
    site: &Site,
    plan: &mut Plan,
) -> Result<Api, Details> {
    let (api, place) = match http.document.as_ref().filter(|_| site.is_main) {
        Some(Document::OfFile(api)) => (api.clone(), String::new()),
        Some(Document::Served(path)) => {
            let call = session.get(path).await;
            let answer = call.success().ok_or_else(|| crate::client::call::refusal("`openapi`", &call))?;
            let unusable = |why| {
                Details::new(format!("cannot use the document {path} of {}: {why}", session.name()))
                    .notes([call.note()])
            };
            (openapi::read(&answer.text).map_err(unusable)?, path.clone())
        }
        None => match search(session, plan).await {
            Some(found) => found,
            None => return Ok(of_project(session, http, site, plan).await.unwrap_or_default()),
        },
    };
    let base = served_base(session, &api, &place).await.unwrap_or_else(|| api.base.clone());
    Ok(with_base(api, base, &place))
}

/// The first document in the folder of the project whose paths the server has. The others may describe other systems.
async fn of_project(session: &Session<'_>, http: &Http, site: &Site, plan: &mut Plan) -> Option<Api> {
    let mut unused = Vec::new();
    for file in &http.project_documents {
        match openapi::read(&file.text) {
            Ok(api) => match served_base(session, &api, "").await {
                Some(base) => return Some(with_base(api, base, "")),
                None => unused.push((file, format!("{} does not seem to have its paths", session.name()))),
            },
            Err(why) => unused.push((file, why)),
        }
    }

    for (file, why) in unused.into_iter().filter(|_| site.is_main) {
        plan.leave_out(format!("the document {}", file.name), why);
    }
    None
}

async fn search(session: &Session<'_>, plan: &mut Plan) -> Option<(Api, String)> {
    let (mut paths, mut tried) =
        (VecDeque::from_iter(USUAL_PATHS.split(' ').map(str::to_owned)), BTreeSet::new());
    // The first requests make an application load its code, so they say little about the cost of further ones.
    let budget = LazyCell::new(|| Waiting::endless(session.context));
    let mut rarer = RARER_PATHS.split(' ').map(str::to_owned).take_while(|_| budget.is_cheap());
    let mut withheld = Vec::new();
    while let Some(path) = paths.pop_front().or_else(|| rarer.next()).filter(|_| tried.len() < MOST_REQUESTS)
    {
        if session.skips(&path) || !tried.insert(path.clone()) {
            continue;
        }
        let (call, name) = (session.get(&path).await, format!("the document {path} of {}", session.name()));
        match call.success() {
            Some(answer) if openapi::resembles_document(&answer.text) => match openapi::read(&answer.text) {
                Ok(api) => return Some((api, path)),
                Err(why) => plan.gaps.push(Gap::new(Topic::Other, name, why).after(&call).help(NAME_A_COPY)),
            },
            Some(answer) => named_in(session, answer).for_each(|path| paths.push_front(path)),
            None if matches!(call.outcome, Err(Silence::TooLarge)) => {
                plan.leave_out(name, format!("it is larger than {} MiB", openapi::MAX_BYTES >> 20));
            }
            None if path != "/" && (call.is_server_error() || session.lacks_login(&call)) => {
                let gap = Gap::new(Topic::Other, name, format!("it gets {}", call.result()));
                withheld.push(gap.after(&call).help(NAME_A_COPY).major());
            }
            None => {}
        }
    }

    if withheld.len() <= MOST_WITHHELD {
        plan.gaps.extend(withheld.into_iter().take(1));
    }
    None
}

/// Swagger UI and its like have the path in a script or an attribute.
fn named_in(session: &Session<'_>, page: &Answer) -> impl Iterator<Item = String> {
    let may_be_path = |text: &&str| {
        let is_asset = [".js", ".css", ".png"].iter().any(|end| without_query(text).ends_with(end));
        let is_named = ["openapi", "swagger", "api-docs", "/schema"].iter().any(|word| text.contains(word));
        let is_setting = text.ends_with("swagger-initializer.js");
        is_named && (is_setting || !is_asset) && text.contains(['/', '.']) && !text.contains([' ', '<', '\n'])
    };
    page.text.split(['"', '\'']).filter(may_be_path).filter_map(|link| session.local(page, link)).take(3)
}

/// The base under which the server answers some pages of `api`. Documents often name the server of another installation, or none.
/// So the folder of the document, at `place`, and the usual bases are tried too.
async fn served_base(session: &Session<'_>, api: &Api, place: &str) -> Option<String> {
    let folder = without_query(place).rsplit_once('/').unwrap_or_default().0;
    let mut bases = vec![api.base.as_str(), folder, "", "/api"];
    bases.dedup();

    for base in bases {
        let samples = api.pages.iter().filter(|page| *page != "/").map(|page| format!("{base}{page}"));
        for path in samples.filter(|path| !may_harm(path) && !session.skips(path)).take(3) {
            if session.get(&path).await.answer().is_some_and(|it| it.status != 404 && !it.is_markup()) {
                return Some(base.to_owned());
            }
        }
    }
    None
}

fn with_base(mut api: Api, base: String, place: &str) -> Api {
    api.base = base;
    api.pages.iter_mut().for_each(|path| path.insert_str(0, &api.base));
    api.pages.retain(|path| path != place);
    let with_base = |name: &String| name.replacen(' ', &format!(" {}", api.base), 1);
    api.unused.iter_mut().for_each(|(name, _)| *name = with_base(name));
    for candidate in &mut api.candidates {
        let prefix = |it: &mut Candidate| {
            it.name = with_base(&it.name);
            it.requests_mut().for_each(|request| request.path.insert_str(0, &api.base));
        };
        prefix(candidate);
        candidate.as_own.iter_mut().for_each(prefix);
    }

    for operation in &mut api.operations {
        operation.name = with_base(&operation.name);
        operation.requests.iter_mut().for_each(|request| request.path.insert_str(0, &api.base));
    }

    let lists = api.lookups.iter_mut().flat_map(Lookup::requests_mut);
    let others = lists.chain(&mut api.access.signups).chain(&mut api.access.logins);
    others.for_each(|request| request.path.insert_str(0, &api.base));
    api
}
