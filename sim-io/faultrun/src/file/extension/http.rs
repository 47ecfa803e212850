//! Reads `http`: the server, its document, a login, and requests.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use faultrun_http::openapi;
use faultrun_http::plan::request::{
    Body, Field, Headers, ID, JsonPath, MARKER, Method, NUMBER, Request, UUID, VALUE, text_of,
};
use faultrun_http::plan::{Candidate, Document, Http, IdHint, Login, Paging, Server, is_secret};
use sim_runtime::marks::HELP;
use ureq_proto::http::{HeaderName, HeaderValue, Uri};

use crate::file::Reader;
use crate::file::syntax::problem::{Problem, Result, suggestion};
use crate::file::syntax::reading::shown;
use crate::file::syntax::value::{Fields, Value};
use crate::model::cluster::Host;

const KEYS: [&str; 8] = ["data", "headers", "login", "openapi", "pages", "setup", "skip", "url"];
const METHODS: [(&str, Method); 6] = [
    ("get", Method::Get),
    ("post", Method::Post),
    ("put", Method::Put),
    ("patch", Method::Patch),
    ("delete", Method::Delete),
    ("page", Method::Submit),
];
const CONTENTS: [&str; 5] = ["json", "body", "form", "files", "headers"];
const TOKEN: &str = "{token}";

/// The placeholders that a request may have.
type Known = BTreeSet<String>;

impl Reader<'_> {
    /// `None` for `http: false`.
    pub(super) fn http(&self, value: Value<'_>, hosts: &[Host]) -> Result<Option<Http>> {
        let mut http = Http { is_declared: true, ..Http::default() };
        if !value.is_map() {
            let is_on = value.flag().map_err(|_| value.invalid("expected `false`, or keys such as `url`"))?;
            return Ok(is_on.then_some(http));
        }
        let fields = value.fields(&KEYS)?;
        let items = |key| fields.get(key).map(Value::items).unwrap_or_default();
        let mut known = Known::new();
        for step in items("login").into_iter().chain(items("setup")) {
            known.extend(saves(step)?.into_iter().map(|(name, _)| name));
        }
        http.server = fields.read("url", |url| self.server(url, hosts))?;
        http.document = fields.read("openapi", |place| self.document(place))?;
        http.skipped = items("skip").into_iter().map(path).collect::<Result<_>>()?;
        http.headers = self.headers(fields.get("headers"))?;
        for page in items("pages") {
            http.pages.push(checked(Request::get(&path(page)?), page, &known)?.path);
        }
        for step in items("login") {
            self.add_to_login(step, &known, &mut http.login)?;
        }
        for step in items("setup") {
            http.setup.push(self.request(step, Method::Post, &["save"], &known)?);
        }
        for (number, pair) in items("data").into_iter().enumerate() {
            http.data.push(Candidate { key: format!("{{data {number}}}"), ..self.candidate(pair, &known)? });
        }
        Ok(Some(http))
    }

    /// Adds the documents in the folder of the project, unless the file says which requests to make.
    pub(super) fn with_project_documents(&self, mut http: Http) -> Http {
        if http.document.is_none() && http.data.is_empty() {
            let folder = &self.programs.folder;
            http.project_documents = openapi::in_project(folder);

            let files = http.project_documents.iter().map(|document| folder.join(&document.name));
            self.reading.inputs.borrow_mut().extend(files);
        }
        http
    }

    fn server(&self, value: Value<'_>, hosts: &[Host]) -> Result<Server> {
        let help = "expected a service and its port in the container, such as http://web:8000, without TLS or a path";
        let url: Uri = value.text()?.parse().map_err(|_| value.invalid(help))?;
        let is_plain = matches!(url.scheme_str(), None | Some("http")) && url.path().len() <= 1;
        let authority =
            url.authority().filter(|it| is_plain && url.query().is_none() && !it.as_str().contains('@'));
        let authority = authority.ok_or_else(|| value.invalid(help))?;
        let port = authority.port_u16().or((authority == authority.host()).then_some(80));
        let host = match hosts.iter().find(|host| host.name == authority.host()) {
            Some(host) => host,
            None => {
                let service = self.service_id(authority.host(), value.line)?;
                hosts.iter().find(|host| host.service == service).expect("a service has a host")
            }
        };
        Ok(Server {
            node: host.node,
            port: port.ok_or_else(|| value.invalid(help))?,
            authority: authority.to_string(),
        })
    }

    fn document(&self, value: Value<'_>) -> Result<Document> {
        let text = value.text()?;
        if text.starts_with('/') || text.contains("://") {
            return path(value).map(Document::Served);
        }
        let file = value.real_path(&text);
        let contents = self.reading.large_text(&file, value.line, openapi::MAX_BYTES)?;
        openapi::read(&contents).map(Document::OfFile).map_err(|why| {
            let help = "expected OpenAPI 3 or Swagger 2 in one file; or name the requests under `data`";
            Problem::new(value.line, format!("cannot use {}: {why}", shown(&file).display()), help)
        })
    }

    fn add_to_login(&self, step: Value<'_>, known: &Known, login: &mut Login) -> Result<()> {
        if METHODS.iter().any(|(key, _)| step.get(key).is_some()) {
            login.steps.push(self.request(step, Method::Post, &["header", "save", "token"], known)?);
            match step.get("header") {
                Some(header) => {
                    let text = header.text()?;
                    let (name, contents) =
                        text.split_once(':').ok_or_else(|| header.invalid("expected `NAME: {token}`"))?;
                    login.headers.push(valid_header(name, contents.trim(), header)?);
                }
                None if step.get("token").is_some() => {
                    login.headers.push(("Authorization".to_owned(), format!("Bearer {TOKEN}")));
                }
                None => {}
            }
        } else {
            let fields = step.fields(&["basic", "headers", "page", "post"])?;
            if let Some(basic) = fields.get("basic") {
                let text = basic.text()?;
                let no_colon = || Problem::new(basic.line, "`basic` has no colon", "write `USER:PASSWORD`");
                self.keep_secret("password", text.split_once(':').ok_or_else(no_colon)?.1);
                login.headers.push(("Authorization".to_owned(), format!("Basic {}", STANDARD.encode(text))));
            }
            login.headers.extend(self.headers(fields.get("headers"))?);
        }
        login.headers.iter().for_each(|(name, text)| self.keep_secret(name, text));
        checked(Request { headers: login.headers.clone(), ..Request::default() }, step, known).map(drop)
    }

    fn candidate(&self, value: Value<'_>, known: &Known) -> Result<Candidate> {
        let fields = value.fields(&["actions", "create", "delete", "id", "list", "read", "update"])?;
        let request = |key, method, own: &[&str]| {
            let known = known.iter().cloned().chain(own.iter().map(|name| (*name).to_owned())).collect();
            fields.read(key, |value| self.request(value, method, &[], &known))
        };
        let lacks = |what: &str, help: &str| {
            Problem::new(value.line, format!("this item of `data` has no {what}"), help)
        };
        let of_item = [ID, MARKER, VALUE, NUMBER, UUID];
        let create =
            request("create", Method::Post, &of_item[1..])?.filter(|it| it.has(MARKER) || it.has(VALUE));
        let example = r#"write `create: {post: /notes, json: {title: "{marker}"}}`"#;
        let create = create.ok_or_else(|| lacks("`create` with `{marker}`", example))?;
        let (read, list) = (request("read", Method::Get, &of_item)?, request("list", Method::Get, &[])?);
        if read.is_none() && list.is_none() {
            return Err(lacks("`read` or `list`", "add the path of an answer that contains the marker"));
        }
        let update = request("update", Method::Put, &of_item)?;
        if update.as_ref().is_some_and(|update| !update.has(VALUE)) {
            return Err(lacks("`{value}` in its `update`", "it stands for the text that the update writes"));
        }
        let known_of_item = known.iter().cloned().chain(of_item.map(str::to_owned)).collect();
        let mut actions = Vec::new();
        for value in fields.get("actions").map(Value::items).unwrap_or_default() {
            let action = self.request(value, Method::Post, &[], &known_of_item)?;
            if action.method == Method::Get || !of_item.iter().any(|name| action.has(name)) {
                return Err(value.invalid("expected a write to one item, such as `/orders/{id}/pay`"));
            }
            actions.push(action);
        }

        Ok(Candidate {
            actions,
            name: create.to_string(),
            creates: vec![create],
            id: fields.read("id", json_path)?.map_or(IdHint::Anywhere, IdHint::At),
            read,
            list,
            paging: Paging::Guess,
            updates: Vec::from_iter(update),
            delete: request("delete", Method::Delete, &of_item)?,
            is_declared: true,
            ..Candidate::default()
        })
    }

    /// A path for the `usual` method, or a mapping that may also have the keys `further`.
    fn request(&self, value: Value<'_>, usual: Method, further: &[&str], known: &Known) -> Result<Request> {
        if !value.is_map() {
            return checked(Request::new(usual, &path(value)?, Body::None), value, known);
        }
        let fields = value.fields(&[&METHODS.map(|(key, _)| key)[..], &CONTENTS, further].concat())?;
        let methods = METHODS.iter().filter_map(|(key, method)| Some((fields.get(key)?, *method)));
        let [(place, method)] = Vec::from_iter(methods)[..] else {
            return Err(value.invalid("a request has one of the keys get, post, put, patch, delete and page"));
        };
        let body = self.body(&fields)?;
        if method == Method::Submit && !matches!(body, Body::Form { .. }) {
            return Err(value.invalid("`page` needs `form`, with the fields to fill in"));
        }
        let headers = self.headers(fields.get("headers"))?;
        checked(
            Request {
                method,
                path: path(place)?,
                headers,
                body,
                saves: saves(value)?,
                escapes_slashes: false,
                form: None,
            },
            value,
            known,
        )
    }

    fn body(&self, request: &Fields<'_>) -> Result<Body> {
        let [json, text, form, files, _] = CONTENTS.map(|key| request.get(key));
        if let Some(second) = [json, text, form.or(files)].into_iter().flatten().nth(1) {
            return Err(second.invalid("a request has only one of `json`, `body` and `form`"));
        }
        if let Some(json) = json {
            if !json.is_map() && !json.is_list() {
                return Err(
                    json.invalid("expected a mapping or a list, without quotes around it; `body` takes text")
                );
            }
            return json.json(&mut |name, value| self.keep_secret(name, &text_of(value))).map(Body::Json);
        }
        if form.or(files).is_none() {
            return Ok(text.map(Value::text).transpose()?.map_or(Body::None, Body::Text));
        }
        let mut fields = Vec::new();
        for field in form.map_or(Ok(Vec::new()), Value::entries)?.into_iter().flat_map(Value::items) {
            self.keep_secret(field.key, &field.text()?);
            fields.push(Field { name: field.key.to_owned(), value: field.text()?, file_name: None });
        }
        for file in files.map_or(Ok(Vec::new()), Value::entries)? {
            let parts = file.fields(&["content", "name"])?;
            let part =
                |key| parts.get(key).ok_or_else(|| file.invalid("expected `name` and `content`"))?.text();
            fields.push(Field {
                name: file.key.to_owned(),
                value: part("content")?,
                file_name: Some(part("name")?),
            });
        }
        Ok(Body::Form { fields, is_multipart: files.is_some() })
    }

    fn headers(&self, value: Option<Value<'_>>) -> Result<Headers> {
        let header = |entry: Value<'_>| {
            self.keep_secret(entry.key, &entry.text()?);
            valid_header(entry.key, &entry.text()?, entry)
        };
        value.map_or(Ok(Vec::new()), Value::entries)?.into_iter().map(header).collect()
    }

    /// Masks the value of a field or header in all reports, if its name is that of a secret.
    fn keep_secret(&self, name: &str, text: &str) {
        let has_placeholder = Request::get(text).placeholders().iter().any(|name| is_word(name));
        if is_secret(name) && !has_placeholder {
            let scheme = text.split_once(' ').filter(|_| name.eq_ignore_ascii_case("authorization"));
            self.reading
                .candidates
                .borrow_mut()
                .add_variable("secret", scheme.map_or(text, |(_, rest)| rest));
        }
    }
}

fn valid_header(name: &str, text: &str, place: Value<'_>) -> Result<(String, String)> {
    if HeaderName::try_from(name).is_err() || HeaderValue::try_from(text).is_err() {
        let help = "its name has no spaces, and its value is one line";
        return Err(Problem::new(place.line, format!("invalid header `{name}`"), help));
    }
    Ok((name.to_owned(), text.to_owned()))
}

fn path(value: Value<'_>) -> Result<String> {
    let path = Some(value.text()?).filter(|path| path.starts_with('/'));
    path.ok_or_else(|| value.invalid("expected a path such as /notes; `url` names the server"))
}

fn json_path(value: Value<'_>) -> Result<JsonPath> {
    JsonPath::parse(&value.text()?).ok_or_else(|| value.invalid("expected a JSON path, such as `$.data.id`"))
}

fn saves(step: Value<'_>) -> Result<Vec<(String, JsonPath)>> {
    let named = step.get("save").map_or(Ok(Vec::new()), Value::entries)?;
    let save = |entry: Value<'_>| match format!("{{{}}}", entry.key) {
        name if [ID, MARKER, VALUE, NUMBER, UUID].contains(&&*name) => Err(Problem::new(
            entry.line,
            format!("`{name}` is a placeholder of `data`"),
            "save it under another name",
        )),
        name => Ok((name, json_path(entry)?)),
    };
    named.into_iter().chain(step.get("token")).map(save).collect()
}

fn is_word(braced: &str) -> bool {
    braced.len() > 2 && braced.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"{_}".contains(&byte))
}

/// Refuses placeholders that would be sent as they are.
fn checked(request: Request, place: Value<'_>, known: &Known) -> Result<Request> {
    let Some(name) = request.placeholders().into_iter().find(|name| is_word(name) && !known.contains(name))
    else {
        return Ok(request);
    };
    let help = match known.is_empty() {
        true => "a request of `setup` can `save` a value".to_owned(),
        false => suggestion(&name, known.iter().map(String::as_str)),
    };
    let cause = format!("`{name}` has no value in `{}`", place.key);
    Err(Problem::new(
        place.line,
        cause,
        format!("{help}{HELP}braces with a space in them are sent as they are"),
    ))
}
