//! Reads a repository of a registry, as the OCI distribution specification describes.

mod proxy;
mod trust;
mod tls;
mod http;
mod credentials;
mod login;
#[cfg(test)]
mod tests;

use std::cell::{OnceCell, RefCell};
use std::io::{self, ErrorKind, Read};

use sim_cli::internal::out::escaped;
use sim_images::ImageName;
use ureq::http::{Response, StatusCode};
use ureq::{Body, BodyReader};

use self::http::{Answer, Authorizations, Client, PAUSES, Request, header};
use self::login::{Challenge, Login};
use super::Fallible;
use super::manifest::{self, Blob, Manifest, Source};

const MANIFEST_TYPES: &str = "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, \
    application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.docker.distribution.manifest.v2+json";

/// For one request. A gateway, the registry behind it and its storage may each have a challenge, and a token may expire meanwhile.
const MAX_CHALLENGES: usize = 4;

pub(super) struct Repository<'a> {
    name: &'a ImageName,
    client: Client,
    /// The scheme and the host.
    origin: String,
    /// Looked up at the first challenge, since a helper may ask the user.
    login: OnceCell<Login>,
    authorizations: RefCell<Authorizations>,
}

/// The host that serves the images of a name.
fn host(name: &ImageName) -> &str {
    if name.is_on_docker_hub() { "registry-1.docker.io" } else { name.registry() }
}

impl<'a> Repository<'a> {
    pub(super) fn of(name: &'a ImageName) -> Fallible<Self> {
        let (client, host) = (Client::new(name.registry()), host(name));
        let root = |scheme| http::checked(&format!("{scheme}://{host}/v2/"));
        // A server that expects TLS answers plain HTTP with status 400, or not at all.
        let is_plain = http::is_loopback(&root("https")?)
            && (client.send_once(&root("http")?, &Request::default()))
                .is_ok_and(|response| response.status() != StatusCode::BAD_REQUEST);
        let origin = http::origin(&root(if is_plain { "http" } else { "https" })?);
        Ok(Self { name, client, origin, login: OnceCell::new(), authorizations: RefCell::default() })
    }

    /// The manifest that the name refers to, for this machine's platform.
    pub(super) fn manifest(&self) -> Fallible<Manifest> {
        let digest = self.name.digest();
        let reference = digest
            .map_or_else(|| self.name.tag().unwrap_or_default().to_owned(), |digest| digest.to_string());
        let document =
            manifest::read_document(&mut self.download(format!("manifests/{reference}"), 0)?, digest)?;
        Manifest::resolve(self, manifest::json(&document)?)
    }

    fn download(&self, path: String, size: u64) -> Fallible<Box<dyn Read + '_>> {
        let body = self.get(&path, 0)?.into_body().into_reader();
        Ok(Box::new(Download { repository: self, path, size, offset: 0, body, repeated_bytes: 0 }))
    }

    fn download_blob(&self, folder: &str, blob: &Blob) -> Fallible<Box<dyn Read + '_>> {
        let digest = blob.digest.expect("every descriptor has a digest");
        self.download(format!("{folder}/{digest}"), blob.size)
    }

    /// A successful response for `path` within the repository. Asks for the bytes from `offset`.
    fn get(&self, path: &str, offset: u64) -> Fallible<Response<Body>> {
        let url = format!("{}/v2/{}/{path}", self.origin, self.name.repository());
        let range = format!("bytes={offset}-");
        let mut headers = vec![("accept", MANIFEST_TYPES), ("accept", "*/*")];
        headers.extend((offset > 0).then_some(("range", range.as_str())));
        let send = || {
            let all = self.authorizations.borrow();
            self.client.send(&Request {
                url: &url,
                headers: &headers,
                authorizations: Some(&all),
                ..Request::default()
            })
        };
        let mut answer = send()?;
        // Any request can be challenged: tokens expire after a few minutes.
        for _ in 0..MAX_CHALLENGES {
            let Some(authorization) = self.authorization(&answer)? else { break };
            let challenger = answer.origin;
            self.authorizations.borrow_mut().insert(challenger.clone(), authorization);
            answer = send()?;
            if answer.origin == challenger {
                break;
            }
        }
        if answer.response.status().is_success() {
            Ok(answer.response)
        } else {
            Err(self.refusal(answer).into())
        }
    }

    /// Answers a challenge. Only the registry itself may say where credentials go.
    fn authorization(&self, answer: &Answer) -> Fallible<Option<String>> {
        let Some(challenge) = challenge(answer) else { return Ok(None) };
        let login = if answer.origin == self.origin {
            self.login.get_or_init(|| Login::of(self.name))
        } else {
            &Login::anonymous(&answer.origin)
        };
        login.answer(&challenge, self.name.repository(), &self.client)
    }

    fn refusal(&self, Answer { response, origin, .. }: Answer) -> String {
        let status = response.status();
        let body = manifest::read_document(&mut response.into_body().into_reader(), None);
        let body = body.and_then(|body| manifest::json(&body)).unwrap_or_default();
        let mut text = format!("{} answers {status}", self.name.registry());
        if let Some(message) = body["errors"][0]["message"].as_str() {
            text += &escaped(&format!(": {message:.300}"));
        }
        let anonymous = Login::anonymous(&origin);
        let login = if origin == self.origin { self.login.get() } else { Some(&anonymous) };
        if let (Some(login), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) = (login, status) {
            text += &format!("\n{}", login.advice);
        }
        text
    }
}

fn challenge(answer: &Answer) -> Option<Challenge> {
    if answer.response.status() != StatusCode::UNAUTHORIZED {
        return None;
    }
    let headers = answer.response.headers().get_all("www-authenticate");
    let mut challenge = headers.iter().find_map(|header| Challenge::parse(header.to_str().ok()?))?;
    // The scope is known, unless a redirect has renamed the repository.
    if let (Challenge::Bearer { scope, .. }, false) = (&mut challenge, answer.was_redirected) {
        *scope = None;
    }
    Some(challenge)
}

impl Source for Repository<'_> {
    fn open(&self, blob: &Blob) -> Fallible<Box<dyn Read + '_>> {
        self.download_blob("blobs", blob)
    }

    fn open_manifest(&self, blob: &Blob) -> Fallible<Box<dyn Read + '_>> {
        self.download_blob("manifests", blob)
    }
}

/// The body of a response, which continues over a new connection when one breaks.
struct Download<'a> {
    repository: &'a Repository<'a>,
    path: String,
    /// The expected size, or 0.
    size: u64,
    /// The number of bytes that were returned.
    offset: u64,
    body: BodyReader<'static>,
    /// The number of those that `body` has yet to repeat, if the server ignores ranges.
    repeated_bytes: u64,
}

impl Download<'_> {
    fn read_body(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.repeated_bytes -= io::copy(&mut (&mut self.body).take(self.repeated_bytes), &mut io::sink())?;
        match self.body.read(buffer)? {
            0 if self.offset < self.size && !buffer.is_empty() => Err(ErrorKind::UnexpectedEof.into()),
            count => Ok(count),
        }
    }
}

impl Read for Download<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut pauses = PAUSES.into_iter();
        loop {
            let reason = match self.read_body(buffer) {
                Ok(count) => {
                    self.offset += count as u64;
                    return Ok(count);
                }
                Err(error) => format!("the download stopped after {} bytes: {error}", self.offset),
            };
            http::wait(&reason, pauses.next().ok_or_else(|| io::Error::other(reason.clone()))?);
            let response = self.repository.get(&self.path, self.offset).map_err(io::Error::other)?;
            let continues = header(&response, "content-range")
                .is_some_and(|range| range.starts_with(&format!("bytes {}-", self.offset)));
            self.repeated_bytes = if continues { 0 } else { self.offset };
            self.body = response.into_body().into_reader();
        }
    }
}
