//! A registry on loopback that a test can make misbehave.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use serde_json::Value;

use super::sample::{Layout, Sample, blob_path};

#[derive(Clone, Debug)]
pub struct Request {
    pub path: String,
    headers: BTreeMap<String, String>,
    pub body: String,
}

pub struct Response {
    status: u16,
    headers: String,
    pub body: Vec<u8>,
    /// The connection is closed after this number of bytes of the body.
    pub cut: usize,
}

pub struct Server {
    /// With the port.
    pub host: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

/// The repository `app`, whose tag `1` is an index with several platforms.
#[derive(Clone)]
pub struct Repository {
    layout: Layout,
    pub index: Value,
}

impl Request {
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }

    pub fn read(stream: &mut dyn Read) -> Option<Self> {
        let mut stream = BufReader::new(stream);
        let mut lines = (&mut stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
        let path = lines.next()?.split(' ').nth(1)?.to_owned();
        let mut request = Self { path, headers: BTreeMap::new(), body: String::new() };
        for line in lines {
            let (name, value) = line.split_once(": ")?;
            *request.headers.entry(name.to_lowercase()).or_default() += value;
        }
        stream
            .take(request.header("content-length").parse().unwrap_or(0))
            .read_to_string(&mut request.body)
            .ok()?;
        Some(request)
    }
}

impl Response {
    pub fn new(status: u16, body: impl Into<Vec<u8>>) -> Self {
        Self { status, headers: String::new(), body: body.into(), cut: usize::MAX }
    }

    pub fn write(self, stream: &mut dyn Write) {
        let Self { status, headers, body, cut } = self;
        let head = format!(
            "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {}\r\n{headers}\r\n",
            body.len()
        );
        // The client may have lost interest.
        let _ = stream.write_all(&[head.as_bytes(), &body[..cut.min(body.len())]].concat());
    }

    pub fn with(self, name: &str, value: &str) -> Self {
        Self { headers: format!("{}{name}: {value}\r\n", self.headers), ..self }
    }
}

impl Server {
    pub fn start(mut answer: impl FnMut(&Request) -> Response + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = Self { host: listener.local_addr().unwrap().to_string(), requests: Arc::default() };
        let requests = server.requests.clone();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let Some(request) = Request::read(&mut stream) else { continue };
                let response = answer(&request);
                requests.lock().unwrap().push(request);
                response.write(&mut stream);
            }
        });
        server
    }

    pub fn of(sample: &Sample) -> Self {
        let repository = Repository::of(sample);
        Self::start(move |request| repository.answer(request))
    }

    /// The requests since the last call.
    pub fn requests(&self) -> Vec<Request> {
        std::mem::take(&mut self.requests.lock().unwrap())
    }
}

impl Repository {
    pub fn of(sample: &Sample) -> Self {
        let mut layout = Layout::default();
        Self { index: layout.platforms(sample), layout }
    }

    /// Ignores ranges.
    pub fn answer(&self, request: &Request) -> Response {
        let digest = match request.path.strip_prefix("/v2/app/").and_then(|path| path.split_once('/')) {
            Some(("manifests", _)) if !request.header("accept").contains("image.index.v1+json") => "",
            Some(("manifests", "1")) => self.index["digest"].as_str().unwrap(),
            Some((_, digest)) => digest,
            None => "",
        };
        match digest.parse().ok().and_then(|digest| self.layout.0.get(&blob_path(digest))) {
            Some(bytes) => Response::new(200, bytes.clone()),
            None => Response::new(404, r#"{"errors":[{"message":"unknown\u001b[2J\nhelp: x"}]}"#),
        }
    }
}
