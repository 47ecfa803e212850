//! The cookies of one session, by the rules of RFC 6265 for paths and lifetimes.
//!
//! Domains and `Secure` do not matter: a session has one server, and that may expect a proxy with TLS in front of it.

use std::collections::BTreeMap;
use std::time::Duration;

use cookie::Cookie;
use percent_encoding::percent_decode_str;
use sim_runtime::time::wall_now;

use super::answer::Answer;
use super::html::without_query;
use crate::context::world::since;
use crate::plan::request::{Headers, Method, Request};

/// Cookies whose values frameworks expect in a header of each write.
const CSRF_COOKIES: [(&str, &str); 2] = [("csrftoken", "X-CSRFToken"), ("XSRF-TOKEN", "X-XSRF-TOKEN")];

/// By path and name.
#[derive(Clone, Default)]
pub(crate) struct Cookies(BTreeMap<(String, String), Stored>);

#[derive(Clone)]
struct Stored {
    value: String,
    /// Since the beginning of the run.
    end: Duration,
}

impl Cookies {
    pub(crate) fn keep_from(&mut self, answer: &Answer) {
        for cookie in answer.headers("set-cookie").filter_map(|text| Cookie::parse(text).ok()) {
            let path =
                cookie.path().filter(|path| path.starts_with('/')).unwrap_or(default_path(&answer.path));
            let key = (path.to_owned(), cookie.name().to_owned());

            let lifetime = lifetime(&cookie, answer);
            if cookie.value().is_empty() || lifetime.is_zero() {
                self.0.remove(&key);
            } else {
                let end = since(0).saturating_add(lifetime);
                self.0.insert(key, Stored { value: cookie.value().to_owned(), end });
            }
        }
    }

    /// The length of the longest value.
    pub(crate) fn longest_bytes(&self) -> Option<usize> {
        self.0.values().map(|it| it.value.len()).max()
    }

    /// The header `Cookie`, with longer paths first, and the headers against forged requests.
    pub(crate) fn headers_for(&self, request: &Request) -> Headers {
        let mut headers = Headers::new();
        let mut pairs = Vec::new();
        for ((path, name), Stored { value, end }) in self.0.iter().rev() {
            if *end <= since(0) || !path_matches(without_query(&request.path), path) {
                continue;
            }
            pairs.push(format!("{name}={value}"));

            let csrf =
                CSRF_COOKIES.iter().find(|(cookie, _)| cookie == name && request.method != Method::Get);
            let decoded = percent_decode_str(value).decode_utf8_lossy();
            headers.extend(csrf.map(|(_, header)| ((*header).to_owned(), decoded.into_owned())));
        }

        headers.extend((!pairs.is_empty()).then(|| ("Cookie".to_owned(), pairs.join("; "))));
        headers
    }
}

/// A date counts from the header `Date`, since a fault may have moved the clock of the server.
fn lifetime(cookie: &Cookie<'_>, answer: &Answer) -> Duration {
    let end_s = |cookie: &Cookie<'_>| cookie.expires_datetime().map(|time| time.unix_timestamp());
    let now_s = || {
        let of_server =
            answer.header("date").and_then(|date| Cookie::parse(format!("a=b; Expires={date}")).ok());
        of_server.as_ref().and_then(end_s).unwrap_or_else(|| wall_now().as_secs() as i64)
    };

    let seconds = cookie.max_age().map(|age| age.whole_seconds()).or_else(|| Some(end_s(cookie)? - now_s()));
    seconds.map_or(Duration::MAX, |seconds| Duration::from_secs(seconds.max(0) as u64))
}

/// Section 5.1.4, as is the next function.
fn default_path(of_request: &str) -> &str {
    let folder = without_query(of_request).rsplit_once('/').unwrap_or_default().0;
    if folder.is_empty() { "/" } else { folder }
}

fn path_matches(of_request: &str, of_cookie: &str) -> bool {
    let ends_segment = |rest: &str| rest.is_empty() || rest.starts_with('/') || of_cookie.ends_with('/');
    of_request.strip_prefix(of_cookie).is_some_and(ends_segment)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_matches_whole_segments() {
        for (of_request, of_cookie, expected) in [
            ("/app", "/app", true),
            ("/app/a", "/app", true),
            ("/app/a", "/app/", true),
            ("/app", "/", true),
            ("/apple", "/app", false),
            ("/app", "/app/", false),
        ] {
            assert_eq!(path_matches(of_request, of_cookie), expected, "{of_request} and {of_cookie}");
        }
        assert_eq!(["/login", "/a/login?next=/b/c"].map(default_path), ["/", "/a"]);
    }
}
