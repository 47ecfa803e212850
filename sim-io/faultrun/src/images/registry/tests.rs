//! The parts that need no server. `tests/it/cache/pull.rs` has the rest.

use sim_runtime::rng::Stream;

use super::proxy::Proxy;
use super::*;

fn proxy(variables: &[(&str, &str)]) -> Option<Proxy> {
    Proxy::of(&|wanted| variables.iter().find(|(name, _)| *name == wanted).map(|(_, value)| (*value).into()))
}

fn is_direct(no_proxy: &str, host: &str) -> bool {
    let proxy = proxy(&[("HTTPS_PROXY", "p"), ("NO_PROXY", ""), ("no_proxy", no_proxy)]).unwrap();
    !proxy.applies_to(&format!("https://{host}/").parse().unwrap())
}

#[test]
fn the_proxy_is_that_for_https_and_is_named_without_its_password() {
    assert!(proxy(&[("HTTP_PROXY", "p"), ("HTTPS_PROXY", "")]).is_none());
    for (variables, expected) in [
        (&[("https_proxy", "a"), ("HTTPS_PROXY", "b:1")][..], "the proxy b:1 of $HTTPS_PROXY"),
        (&[("ALL_PROXY", "a"), ("https_proxy", "http://me:secret@b")], "the proxy b:80 of $https_proxy"),
        (&[("all_proxy", "socks5://a")], "the proxy a:1080 of $all_proxy"),
        (&[("https_proxy", "http://me:12/34@b")], "the proxy of $https_proxy"),
    ] {
        assert_eq!(proxy(variables).unwrap().to_string(), expected);
    }
}

#[test]
fn no_proxy_has_the_meaning_that_go_gives_it() {
    for (no_proxy, direct, proxied) in [
        ("x, Corp.test ,", "corp.test a.b.CORP.test:1", "mycorp.test test"),
        (".a.test,*.b.test", "x.a.test x.b.test", "a.test b.test"),
        ("a.test:5000,b.test:443", "x.a.test:5000 b.test", "a.test b.test:5000"),
        ("192.0.2.0/25,2.200,192.0.2.201:1", "192.0.2.127 192.0.2.201:1", "192.0.2.200 192.0.2.201"),
        ("2001:db8::1,[2001:db8::2]:1", "[2001:db8:0::1] [2001:db8::2]:1", "[2001:db8::2]"),
        ("2001:db8::/48,192.0.2.1/33", "[2001:db8::7]", "[2001:db8:1::7] 192.0.2.1"),
        ("x,*", "a.test 192.0.2.1", ""),
    ] {
        assert!(direct.split_whitespace().all(|host| is_direct(no_proxy, host)), "{no_proxy}");
        assert!(!proxied.split_whitespace().any(|host| is_direct(no_proxy, host)), "{no_proxy}");
    }
    let mut random = Stream::derive(1, "entries");
    let pieces = [",", ".", "*.", ":", "/", "[", "]", " ", "443", "é", "a", "@"];
    for _ in 0..2_000 {
        let text: String = (0..random.below(8)).map(|_| *random.pick(&pieces)).collect();
        assert!(!is_direct(&text, "a.test") && !is_direct(&text, "192.0.2.1"), "{text}");
        assert_eq!(proxy(&[("HTTPS_PROXY", &text)]).is_none(), text.is_empty());
    }
}

#[test]
fn names_without_a_registry_are_served_by_docker_hub() {
    for (name, expected) in [
        ("redis", "registry-1.docker.io"),
        ("index.docker.io/user/app:1", "registry-1.docker.io"),
        ("registry.test:5000/app", "registry.test:5000"),
    ] {
        assert_eq!(host(&name.parse().unwrap()), expected);
    }
}

#[test]
fn plain_http_is_for_loopback_only() {
    for url in ["https://a.test/", "http://localhost:5000/", "http://127.0.0.2/", "http://[::1]:80/"] {
        assert!(http::checked(url).is_ok(), "{url}");
    }
    for url in [
        "http://a.test/?secret",
        "http://localhost.test/",
        "http://localhost@a.test/",
        "ftp://localhost/",
        "/a",
    ] {
        let error = http::checked(url).unwrap_err().to_string();
        assert!(error.contains("expected HTTPS") && !error.contains("secret"), "{url}: {error}");
    }
}

#[test]
fn locations_are_relative_to_the_request() {
    let base = "https://a.test:5000/v2/app/blobs/x?q".parse().unwrap();
    for (location, expected) in [
        ("https://b.test/y?s=a:b", "https://b.test/y?s=a:b"),
        ("//b.test/y", "https://b.test/y"),
        ("/y?u=https://b.test", "https://a.test:5000/y?u=https://b.test"),
        ("y", "https://a.test:5000/v2/app/blobs/y"),
    ] {
        assert_eq!(http::resolve(&base, location), expected);
    }
}

#[test]
fn challenges_are_parsed() {
    let bearer = |service: Option<&str>, scope: Option<&str>| {
        Some(Challenge::Bearer {
            realm: "https://a.test/token?a=b".into(),
            service: service.map(Into::into),
            scope: scope.map(Into::into),
        })
    };
    for (header, expected) in [
        (
            r#"Bearer realm="https://a.test/token?a=b",service="s",scope="repository:a:pull,push""#,
            bearer(Some("s"), Some("repository:a:pull,push")),
        ),
        (
            r#"bearer scope="a,service=b", Realm="https://a.test/token?a=b""#,
            bearer(None, Some("a,service=b")),
        ),
        ("Bearer service=s, realm=https://a.test/token?a=b", bearer(Some("s"), None)),
        (r#"Basic realm="Registry Realm""#, Some(Challenge::Basic)),
        ("Basic", Some(Challenge::Basic)),
        (r#"Bearer realm="open"#, None),
        ("Bearer", None),
        ("Negotiate", None),
    ] {
        assert_eq!(Challenge::parse(header), expected, "{header}");
    }
}
