//! The proxy of the environment, as Docker and other programs in Go read it.
//!
//! `HTTP_PROXY` never applies, since plain HTTP goes only to loopback addresses.
//!
//! Invariant: no message has the password of a proxy.

use std::fmt;
use std::net::IpAddr;

use ureq::http::Uri;

pub(super) struct Proxy {
    variable: &'static str,
    /// `None` if the value is invalid. That is an error only for a request that needs the proxy.
    pub(super) server: Option<ureq::Proxy>,
    /// `NO_PROXY`, in lower case.
    exceptions: String,
}

impl Proxy {
    pub(super) fn of(environment: &dyn Fn(&str) -> Option<String>) -> Option<Self> {
        let set = |name| Some((name, environment(name).filter(|value| !value.is_empty())?));
        // Go ignores `ALL_PROXY`, but released versions read it.
        let (variable, url) =
            ["HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy"].into_iter().find_map(set)?;
        let (_, exceptions) = ["NO_PROXY", "no_proxy"].into_iter().find_map(set).unwrap_or_default();
        // As in Go, the proxy looks up the names.
        let server = ureq::Proxy::new(&url.trim().replace("socks5://", "socks5h://")).ok();
        // If a password has an unescaped `/`, `?` or `#`, its beginning would be taken for a port.
        let server = server.filter(|server| server.username().is_some() || !url.contains('@'));
        Some(Self { variable, server, exceptions: exceptions.to_lowercase() })
    }

    pub(super) fn applies_to(&self, url: &Uri) -> bool {
        let host = url.host().unwrap_or_default().trim_matches(['[', ']']).to_lowercase();
        let port = url.port_u16().unwrap_or(443);
        !self.exceptions.split(',').any(|entry| covers(entry.trim(), &host, port))
    }
}

impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.server {
            Some(server) => write!(f, "the proxy {}:{} of ${}", server.host(), server.port(), self.variable),
            None => write!(f, "the proxy of ${}", self.variable),
        }
    }
}

/// Whether an entry of `NO_PROXY` covers a server. An invalid entry covers none.
fn covers(entry: &str, host: &str, port: u16) -> bool {
    if entry == "*" {
        return true;
    }
    if let Some((network, bits)) = entry.split_once('/') {
        return is_in_network(host, network, bits).unwrap_or(false);
    }
    let name = match entry.rsplit_once(':').filter(|_| entry.parse::<IpAddr>().is_err()) {
        Some((name, wanted)) if wanted.is_empty() || wanted.parse() == Ok(port) => name,
        Some(_) => return false,
        None => entry,
    };
    if let Ok(address) = host.parse::<IpAddr>() {
        return name.trim_matches(['[', ']']).parse() == Ok(address);
    }
    let is_below = |domain: &str| !domain.is_empty() && host.ends_with(&format!(".{domain}"));
    match name.strip_prefix("*.").or(name.strip_prefix('.')) {
        Some(domain) => is_below(domain),
        None => host == name || is_below(name),
    }
}

fn is_in_network(host: &str, network: &str, bits: &str) -> Option<bool> {
    let equal_bits = match (host.parse().ok()?, network.parse().ok()?) {
        (IpAddr::V4(host), IpAddr::V4(network)) => (host.to_bits() ^ network.to_bits()).leading_zeros(),
        (IpAddr::V6(host), IpAddr::V6(network)) => (host.to_bits() ^ network.to_bits()).leading_zeros(),
        _ => return None,
    };
    Some(equal_bits >= bits.parse().ok()?)
}
