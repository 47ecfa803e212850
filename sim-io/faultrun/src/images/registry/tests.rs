//! The parts that need no server. `tests/it/cache/pull.rs` has the rest.

use super::*;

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
    let bearer = |service: Option<&str>| {
        Some(Challenge::Bearer { realm: "https://a.test/token?a=b".into(), service: service.map(Into::into) })
    };
    for (header, expected) in [
        (
            r#"Bearer realm="https://a.test/token?a=b",service="s",scope="repository:a:pull,push""#,
            bearer(Some("s")),
        ),
        (r#"bearer scope="a,service=b", Realm="https://a.test/token?a=b""#, bearer(None)),
        ("Bearer service=s, realm=https://a.test/token?a=b", bearer(Some("s"))),
        (r#"Basic realm="Registry Realm""#, Some(Challenge::Basic)),
        ("Basic", Some(Challenge::Basic)),
        (r#"Bearer realm="open"#, None),
        ("Bearer", None),
        ("Negotiate", None),
    ] {
        assert_eq!(Challenge::parse(header), expected, "{header}");
    }
}
