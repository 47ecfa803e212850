//! Requests and responses, as a handler sees them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use futures::{AsyncReadExt, FutureExt};
use percent_encoding::percent_decode_str;
use serde_json::Value;
use sim_io::net::TcpStream;

pub(crate) struct Request {
    pub(crate) method: String,
    /// The path as it was sent, without the query.
    pub(crate) path: String,
    pub(crate) query: BTreeMap<String, String>,
    pub(crate) body: String,
    /// The connection, while the handler runs.
    pub(super) peer: Rc<RefCell<Option<TcpStream>>>,
    headers: BTreeMap<String, String>,
    segments: Vec<String>,
}

impl Request {
    /// Returns `None` until `bytes` are a whole request.
    pub(super) fn parse(bytes: &[u8]) -> Option<Self> {
        let (head, body) = str::from_utf8(bytes).ok()?.split_once("\r\n\r\n")?;
        let mut lines = head.lines();
        let mut words = lines.next()?.split(' ');
        let method = words.next()?;
        let target = words.next()?;
        let (path, query) = target.split_once('?').unwrap_or((target, ""));

        let headers = lines.filter_map(|line| line.split_once(':'));
        let segments = path.split('/').filter(|segment| !segment.is_empty());
        let request = Self {
            method: method.to_owned(),
            path: path.to_owned(),
            query: form_urlencoded::parse(query.as_bytes()).into_owned().collect(),
            body: body.to_owned(),
            peer: Rc::default(),
            headers: headers.map(|(name, value)| (name.to_lowercase(), value.trim().to_owned())).collect(),
            segments: segments.map(|it| percent_decode_str(it).decode_utf8_lossy().into_owned()).collect(),
        };

        let length = request.header("content-length").map_or(0, |length| length.parse().unwrap());
        (body.len() >= length).then_some(request)
    }

    /// The method and the decoded segments of the path, to be matched as in `["GET", "notes", id]`.
    pub(crate) fn route(&self) -> Vec<&str> {
        [&self.method].into_iter().chain(&self.segments).map(String::as_str).collect()
    }

    /// Whether the client has closed its connection.
    pub(crate) fn has_client_left(&self) -> bool {
        self.peer.borrow_mut().as_mut().is_some_and(|peer| peer.read(&mut [0]).now_or_never().is_some())
    }

    /// `name` is in lower case.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(String::as_str)
    }

    pub(crate) fn cookie(&self, name: &str) -> Option<&str> {
        self.header("cookie")?.split("; ").find_map(|it| it.strip_prefix(name)?.strip_prefix('='))
    }

    /// The last value of a field in the body of a form, or an empty text.
    pub(crate) fn field(&self, name: &str) -> String {
        let fields = form_urlencoded::parse(self.body.as_bytes()).filter(|(key, _)| key == name);
        fields.last().map(|(_, value)| value.into_owned()).unwrap_or_default()
    }

    /// The body, or `null` if it is not JSON.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) headers: BTreeMap<&'static str, String>,
    pub(crate) body: Vec<u8>,
}

impl Response {
    pub(crate) fn empty(status: u16) -> Self {
        Self { status, headers: BTreeMap::new(), body: Vec::new() }
    }

    pub(crate) fn json(status: u16, body: impl serde::Serialize) -> Self {
        Self::text(status, "application/json", &serde_json::to_string(&body).unwrap())
    }

    pub(crate) fn html(status: u16, body: &str) -> Self {
        Self::text(status, "text/html", body)
    }

    pub(crate) fn redirect(location: &str) -> Self {
        Self::empty(302).header("Location", location)
    }

    pub(crate) fn text(status: u16, media_type: &str, body: &str) -> Self {
        Self { body: body.into(), ..Self::empty(status) }.header("Content-Type", media_type)
    }

    pub(crate) fn header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.insert(name, value.into());
        self
    }

    /// Sets one more cookie for all paths. An empty `value` removes it.
    pub(crate) fn cookie(mut self, name: &str, value: &str) -> Self {
        let earlier = self.headers.remove("Set-Cookie").map(|it| it + "\r\nSet-Cookie: ").unwrap_or_default();
        let expiry = if value.is_empty() { "; Max-Age=0" } else { "" };
        self.header("Set-Cookie", format!("{earlier}{name}={value}; Path=/{expiry}"))
    }

    /// Adds `Content-Length`, unless another header says where the body ends.
    pub(super) fn into_bytes(mut self) -> Vec<u8> {
        if !["Transfer-Encoding", "Connection"].iter().any(|name| self.headers.contains_key(name)) {
            self.headers.insert("Content-Length", self.body.len().to_string());
        }

        let mut head = format!("HTTP/1.1 {} Status\r\n", self.status);
        head.extend(self.headers.iter().flat_map(|(name, value)| [name, ": ", value, "\r\n"]));
        [head.as_bytes(), b"\r\n", &self.body].concat()
    }
}
