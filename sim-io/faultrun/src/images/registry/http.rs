//! HTTP requests with TLS, redirects and retries.
//!
//! Invariants: plain HTTP goes only to loopback addresses. Credentials go only to the origin for which they are meant.
//! Errors name origins and never whole URLs, whose queries can be signatures.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::time::Duration;
use std::{env, thread};

use sim_cli::internal::out::{escaped, print_error};
use sim_runtime::marks::HELP;
use ureq::http::{Response, Uri};
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{ConnectProxyConnector, Connector, SocksConnector, TcpConnector};
use ureq::{Agent, Body};

use super::proxy::Proxy;
use super::tls::Tls;
use crate::images::Fallible;

/// The pauses before the retries. With the last, they outlast the restart of a server.
pub(super) const PAUSES: [Duration; 4] =
    [Duration::from_millis(50), Duration::from_millis(500), Duration::from_secs(2), Duration::from_secs(8)];
/// A server that asks for a longer pause has a quota, and the user should read its message.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(60);
const TIMEOUT: Option<Duration> = Some(Duration::from_secs(30));
const MAX_REDIRECTS: usize = 10;

/// The values of the header `Authorization`, by [`origin`].
pub(super) type Authorizations = BTreeMap<String, String>;

pub(super) struct Client {
    direct: Agent,
    proxy: Option<Proxy>,
    /// `None` without a valid proxy.
    proxied: Option<Agent>,
    /// A server that has never answered is taken to be absent, and is not tried again.
    has_answered: Cell<bool>,
}

#[derive(Default)]
pub(super) struct Request<'a> {
    pub(super) url: &'a str,
    pub(super) query: &'a [(&'a str, &'a str)],
    pub(super) headers: &'a [(&'a str, &'a str)],
    pub(super) authorizations: Option<&'a Authorizations>,
    /// Makes the request a POST, which is not redirected.
    pub(super) form: Option<&'a [(&'a str, &'a str)]>,
}

pub(super) struct Answer {
    pub(super) response: Response<Body>,
    /// The origin that has answered.
    pub(super) origin: String,
    pub(super) was_redirected: bool,
}

impl Client {
    pub(super) fn new(registry: &str) -> Self {
        let (tls, proxy) = (Tls::new(registry), Proxy::of(&|name| env::var(name).ok()));
        let agent = |proxy| {
            let config = Agent::config_builder().proxy(proxy);
            let config = config.user_agent(concat!("faultrun/", env!("CARGO_PKG_VERSION")));
            let config = config.timeout_resolve(TIMEOUT).timeout_connect(TIMEOUT).timeout_per_read(TIMEOUT);
            let config = config.http_status_as_error(false).max_redirects(0).build();
            let connector = ().chain(SocksConnector::default()).chain(ConnectProxyConnector::default());
            let connector = connector.chain(TcpConnector::default()).chain(tls.clone());
            Agent::with_parts(config, connector, DefaultResolver::default())
        };
        let proxied = proxy.as_ref().and_then(|proxy| proxy.server.clone()).map(|server| agent(Some(server)));
        Self { direct: agent(None), proxy, proxied, has_answered: Cell::new(false) }
    }

    fn proxy_for(&self, url: &Uri) -> Option<&Proxy> {
        self.proxy.as_ref().filter(|proxy| !is_loopback(url) && proxy.applies_to(url))
    }

    pub(super) fn send(&self, request: &Request<'_>) -> Fallible<Answer> {
        let first = checked(request.url)?;
        let (mut url, mut query) = (first.clone(), request.query);
        for _ in 0..=MAX_REDIRECTS {
            let response = self.send_with_retries(&url, &Request { query, ..*request })?;
            match header(&response, "location") {
                Some(location) if response.status().is_redirection() && request.form.is_none() => {
                    (url, query) = (checked(&resolve(&url, location))?, &[]);
                }
                _ => return Ok(Answer { response, origin: origin(&url), was_redirected: url != first }),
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
                _ => return Ok(result.map_err(|error| self.explained(url, &error))?),
            }
        }
    }

    fn explained(&self, url: &Uri, error: &ureq::Error) -> String {
        let proxy = self.proxy_for(url);
        let of_tls = match error {
            ureq::Error::Io(error) => error.get_ref().and_then(|cause| cause.downcast_ref()),
            _ => None,
        };
        let has_plain_proxy = ["HTTP_PROXY", "http_proxy"].iter().any(|name| env::var_os(name).is_some());
        let help = match of_tls {
            Some(rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer)) => {
                format!("{HELP}to trust the certificate or its authority, name its file in SSL_CERT_FILE")
            }
            None if proxy.is_some() => format!("{HELP}check that variable, or add the host to NO_PROXY"),
            None if has_plain_proxy && self.proxy.is_none() && !is_loopback(url) => {
                format!("{HELP}HTTP_PROXY does not apply to HTTPS; set HTTPS_PROXY")
            }
            _ => String::new(),
        };
        let route = proxy.map(|proxy| format!(" through {proxy}")).unwrap_or_default();
        escaped(&format!("cannot reach {}{route}: {error}", origin(url))) + &help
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
        let agent = match self.proxy_for(url) {
            Some(_) => self.proxied.as_ref().ok_or(ureq::Error::InvalidProxyUrl)?,
            None => &self.direct,
        };
        if let Some(form) = request.form {
            return agent.post(url).send_form(form.iter().copied());
        }
        let authorization = request.authorizations.and_then(|all| all.get(&origin(url)));
        let headers = request
            .headers
            .iter()
            .copied()
            .chain(authorization.map(|value| ("authorization", value.as_str())));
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

/// The scheme, the host and the port, in one spelling.
pub(super) fn origin(url: &Uri) -> String {
    let scheme = url.scheme_str().unwrap_or_default();
    let port = url.port_u16().filter(|port| (scheme, *port) != ("https", 443));
    let port = port.map(|port| format!(":{port}")).unwrap_or_default();
    format!("{scheme}://{}{port}", url.host().unwrap_or_default().to_lowercase())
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
