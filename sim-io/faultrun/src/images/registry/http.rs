//! HTTP requests with TLS, redirects and retries.
//!
//! Invariants: plain HTTP goes only to loopback addresses. Credentials go only to the origin for which they are meant.
//! Errors name origins and never whole URLs, whose queries can be signatures.

use std::cell::Cell;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{env, fs, thread};

use sim_cli::out::{escaped, print_error};
use ureq::http::{Response, Uri};
use ureq::tls::{Certificate, PemItem, RootCerts, TlsConfig, parse_pem};
use ureq::{Agent, Body, Proxy};

use crate::images::Fallible;

/// The pauses before the retries. With the last, they outlast the restart of a server.
pub(super) const PAUSES: [Duration; 4] =
    [Duration::from_millis(50), Duration::from_millis(500), Duration::from_secs(2), Duration::from_secs(8)];
/// A server that asks for a longer pause has a quota, and the user should read its message.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(60);
const TIMEOUT: Option<Duration> = Some(Duration::from_secs(30));
const MAX_REDIRECTS: usize = 10;

/// The bundles of Debian and Alpine, Fedora, and SUSE, and that of macOS and the BSDs.
const SYSTEM_CERTIFICATES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

pub(super) struct Client {
    direct: Agent,
    /// Uses the proxy of the environment, if there is one.
    proxied: Agent,
    /// A server that has never answered is taken to be absent, and is not tried again.
    has_answered: Cell<bool>,
}

#[derive(Default)]
pub(super) struct Request<'a> {
    pub(super) url: &'a str,
    pub(super) query: &'a [(&'a str, &'a str)],
    pub(super) headers: &'a [(&'a str, &'a str)],
    pub(super) authorization: Option<&'a str>,
    /// Makes the request a POST, which is not redirected.
    pub(super) form: Option<&'a [(&'a str, &'a str)]>,
}

pub(super) struct Answer {
    pub(super) response: Response<Body>,
    /// Whether a redirect has led to another origin.
    pub(super) is_foreign: bool,
}

impl Client {
    pub(super) fn new(registry: &str) -> Self {
        #[allow(
            deprecated,
            reason = "it lacks post-quantum key exchange, but aws-lc takes minutes to compile"
        )]
        let provider = rustls::crypto::ring::default_provider();
        let tls = TlsConfig::builder()
            .root_certs(RootCerts::Specific(Arc::new(certificates(registry))))
            .unversioned_rustls_crypto_provider(Arc::new(provider))
            .build();
        let agent = |proxy| {
            let config = Agent::config_builder().tls_config(tls.clone()).proxy(proxy);
            let config = config.user_agent(concat!("faultrun/", env!("CARGO_PKG_VERSION")));
            let config = config.timeout_resolve(TIMEOUT).timeout_connect(TIMEOUT).timeout_per_read(TIMEOUT);
            config.http_status_as_error(false).max_redirects(0).build().new_agent()
        };
        Self { direct: agent(None), proxied: agent(Proxy::try_from_env()), has_answered: Cell::new(false) }
    }

    pub(super) fn send(&self, request: &Request<'_>) -> Fallible<Answer> {
        let first = checked(request.url)?;
        let (mut url, mut query) = (first.clone(), request.query);
        for _ in 0..=MAX_REDIRECTS {
            let is_foreign = origin(&url) != origin(&first);
            let authorization = request.authorization.filter(|_| !is_foreign);
            let response = self.send_with_retries(&url, &Request { query, authorization, ..*request })?;
            match header(&response, "location") {
                Some(location) if response.status().is_redirection() && request.form.is_none() => {
                    (url, query) = (checked(&resolve(&url, location))?, &[]);
                }
                _ => return Ok(Answer { response, is_foreign }),
            }
        }
        Err(format!("{} redirects more than {MAX_REDIRECTS} times", origin(&first)).into())
    }

    fn send_with_retries(&self, url: &Uri, request: &Request<'_>) -> Fallible<Response<Body>> {
        let mut pauses = PAUSES.into_iter();
        loop {
            let result = self.send_once(url, request);
            self.has_answered.set(self.has_answered.get() || result.is_ok());
            let setback = match &result {
                Ok(response) if matches!(response.status().as_u16(), 408 | 429 | 500 | 502..=504) => {
                    let seconds = header(response, "retry-after").and_then(|seconds| seconds.parse().ok());
                    Some((response.status().to_string(), Duration::from_secs(seconds.unwrap_or(0))))
                }
                Err(error) if self.may_pass(error) => Some((error.to_string(), Duration::ZERO)),
                _ => None,
            };
            match setback.zip(pauses.next()) {
                Some(((reason, wanted), pause)) if wanted <= MAX_RETRY_AFTER => {
                    wait(&format!("{}: {reason}", origin(url)), pause.max(wanted));
                }
                _ => return Ok(result.map_err(|error| format!("cannot reach {}: {error}", origin(url)))?),
            }
        }
    }

    fn may_pass(&self, error: &ureq::Error) -> bool {
        match error {
            // rustls reports an untrusted certificate so.
            ureq::Error::Io(error) if error.kind() == ErrorKind::InvalidData => false,
            ureq::Error::Io(error)
                if matches!(error.kind(), ErrorKind::ConnectionReset | ErrorKind::UnexpectedEof) =>
            {
                true
            }
            ureq::Error::Io(_)
            | ureq::Error::Timeout(_)
            | ureq::Error::HostNotFound
            | ureq::Error::ConnectionFailed => self.has_answered.get(),
            _ => false,
        }
    }

    /// Without redirects and retries.
    pub(super) fn send_once(&self, url: &Uri, request: &Request<'_>) -> Result<Response<Body>, ureq::Error> {
        let agent = if is_loopback(url) { &self.direct } else { &self.proxied };
        if let Some(form) = request.form {
            return agent.post(url).send_form(form.iter().copied());
        }
        let headers = request
            .headers
            .iter()
            .copied()
            .chain(request.authorization.map(|value| ("authorization", value)));
        let get = agent.get(url).query_pairs(request.query.iter().copied());
        headers.fold(get, |get, (name, value)| get.header(name, value)).call()
    }
}

pub(super) fn wait(reason: &str, pause: Duration) {
    print_error(&escaped(&format!("warning: {reason}; trying again in {pause:?}")));
    thread::sleep(pause);
}

pub(super) fn header<'a>(response: &'a Response<Body>, name: &str) -> Option<&'a str> {
    response.headers().get(name)?.to_str().ok()
}

pub(super) fn checked(url: &str) -> Fallible<Uri> {
    let url: Uri = url.parse().map_err(|error| format!("invalid URL: {error}"))?;
    match url.scheme_str() {
        Some("https") => Ok(url),
        Some("http") if is_loopback(&url) => Ok(url),
        _ => Err(format!("refusing to use {}: expected HTTPS", origin(&url)).into()),
    }
}

pub(super) fn is_loopback(url: &Uri) -> bool {
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

fn origin(url: &Uri) -> String {
    let port = url.port_u16().map(|port| format!(":{port}")).unwrap_or_default();
    format!("{}://{}{port}", url.scheme_str().unwrap_or_default(), url.host().unwrap_or_default())
}

/// The URL that the header `Location` of an answer from `base` means.
pub(super) fn resolve(base: &Uri, location: &str) -> String {
    let has_scheme = location.split(['/', '?']).next().is_some_and(|first| first.ends_with(':'));
    if has_scheme {
        location.to_owned()
    } else if location.starts_with("//") {
        format!("{}:{location}", base.scheme_str().unwrap_or_default())
    } else if location.starts_with('/') {
        format!("{}{location}", origin(base))
    } else {
        let (folder, _) = base.path().rsplit_once('/').unwrap_or_default();
        format!("{}{folder}/{location}", origin(base))
    }
}

/// The authorities that the system trusts, and those that Docker and podman trust for `registry`.
fn certificates(registry: &str) -> Vec<Certificate<'static>> {
    let system = SYSTEM_CERTIFICATES.into_iter().map(PathBuf::from).find(|bundle| bundle.exists());
    let mut files = Vec::from_iter(env::var_os("SSL_CERT_FILE").map(PathBuf::from).or(system));
    for folder in ["/etc/docker/certs.d", "/etc/containers/certs.d"] {
        let own = fs::read_dir(Path::new(folder).join(registry)).into_iter().flatten().flatten();
        files.extend(own.map(|file| file.path()).filter(|file| file.extension() == Some("crt".as_ref())));
    }
    let mut certificates = Vec::new();
    for file in files {
        match fs::read(&file) {
            Ok(text) => certificates.extend(parse_pem(&text).filter_map(|item| match item {
                Ok(PemItem::Certificate(certificate)) => Some(certificate),
                _ => None,
            })),
            Err(error) => print_error(&escaped(&format!("warning: cannot read {}: {error}", file.display()))),
        }
    }
    certificates
}
