//! Writes a request as a command for a shell.
//!
//! Invariant: names and values can come from the server, so none is placed where curl reads the name of a file or of a host.

use sim_runtime::shell::quoted;
use ureq_proto::http::{HeaderName, HeaderValue};

use super::wire;
use crate::plan::request::{Body, Field, Method, Request};

/// The first header of `request` is the `Host` of its server, unless it was never sent.
pub(crate) fn command(request: &Request) -> String {
    let Request { method, path, body, .. } = request;
    let (authority, headers) = match &request.headers[..] {
        [(name, authority), others @ ..] if name == "Host" => (authority.as_str(), others),
        all => ("invalid", all),
    };

    let mut command = "curl".to_owned();
    if *method != Method::Get || *body != Body::None {
        let method = if *method == Method::Submit { Method::Post } else { *method };
        command += &format!(" -X {}", method.name());
    }

    let path = wire::escaped(path.trim_prefix('/'));
    command += &format!(" {}", quoted(&format!("http://{authority}/{path}")));
    if path.contains(['[', ']']) {
        command += " --globoff";
    }
    if path.split(['/', '?']).any(|segment| matches!(segment, "." | "..")) {
        command += " --path-as-is";
    }

    let options = header_options(headers).chain(body_options(body, has_header(headers, "content-type")));
    options.fold(command, |command, (flag, text)| format!("{command} {flag} {}", quoted(&text)))
}

fn has_header(headers: &[(String, String)], name: &str) -> bool {
    headers.iter().any(|(other, _)| other.eq_ignore_ascii_case(name))
}

fn header_options(headers: &[(String, String)]) -> impl Iterator<Item = (&'static str, String)> {
    headers.iter().enumerate().filter_map(|(at, (name, value))| {
        // curl would read the file that an invalid name with `@` names.
        let is_valid = HeaderName::try_from(name).is_ok() && HeaderValue::try_from(value).is_ok();
        let is_replaced = has_header(&headers[at + 1..], name);

        let text = if value.trim().is_empty() { format!("{name};") } else { format!("{name}: {value}") };
        (is_valid && !is_replaced).then_some(("-H", text))
    })
}

fn body_options(body: &Body, has_media_type: bool) -> Vec<(&'static str, String)> {
    if let Body::Form { fields, is_multipart: true } = body
        && !fields.is_empty()
        && let Some(options) = fields.iter().map(form_option).collect()
    {
        return options;
    }

    let Some((media_type, text)) = wire::encode(body) else { return Vec::new() };
    let is_default = matches!(body, Body::Form { is_multipart: false, .. });
    let header = (!is_default && !has_media_type).then(|| ("-H", format!("Content-Type: {media_type}")));
    header.into_iter().chain([("--data-raw", text)]).collect()
}

/// Returns `None` if a part of `field` could mean something in curl's syntax of forms, which cannot quote a name.
fn form_option(field: &Field) -> Option<(&'static str, String)> {
    let Field { name, value, file_name } = field;
    let is_plain = |text: &str| {
        !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "_-.[]* ".contains(c))
    };

    match file_name {
        None => is_plain(name).then(|| ("--form-string", format!("{name}={value}"))),
        Some(file) => (is_plain(name) && is_plain(value) && is_plain(file))
            .then(|| ("-F", format!("{name}=\"{value}\";filename=\"{file}\";type=text/plain"))),
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the real curl sends to a real socket")]
mod tests {
    use std::io::{BufRead, BufReader, Read, Write};
    use std::net::TcpListener;
    use std::process::Command;

    use test_needs::needs;

    use super::*;

    const TEXTS: [&str; 10] = [
        "plain",
        "",
        "@private",
        "<private",
        "f=@private;x",
        "a\";headers=@private;\"",
        "it's $(cat private) `cat private` !1 \\",
        "'\r\n\t$(cat private)\u{1b}é\\n",
        "a/../[1-2]{b,c}",
        "--data=@private",
    ];

    /// The head and the body of one request.
    fn record(listener: &TcpListener) -> (String, String) {
        let mut peer = BufReader::new(listener.accept().unwrap().0);
        let mut head = String::new();
        while peer.read_line(&mut head).unwrap() > 2 {}

        let length = head.lines().find_map(|line| line.strip_prefix("Content-Length: ")?.parse().ok());
        let mut body = vec![0; length.unwrap_or(0)];
        peer.read_exact(&mut body).unwrap();
        peer.get_mut().write_all(b"HTTP/1.1 204 No Content\r\n\r\n").unwrap();
        (head, String::from_utf8(body).unwrap())
    }

    /// Runs the command for `request` beside a file `private`, and compares what arrives. Returns the head.
    fn assert_sent(mut request: Request) -> String {
        let folder = tempfile::tempdir().unwrap();
        ["private", "private;"]
            .iter()
            .for_each(|name| std::fs::write(folder.path().join(name), "Leak: 1").unwrap());
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        request.headers.insert(0, ("Host".to_owned(), address.to_string()));
        let recorder = std::thread::spawn(move || record(&listener));

        // Even a wrong command reaches only the recorder.
        let printed = sim_runtime::words::escaped(&command(&request));
        let line = format!("{printed} -sS --noproxy '*' --max-time 20 --connect-to ::{address}");
        let ended = Command::new("bash").args(["-c", &line]).current_dir(&folder).output().unwrap();
        assert!(ended.status.success(), "{line}: {ended:?}");

        let (head, body) = recorder.join().unwrap();
        let (media_type, expected) = wire::encode(&request.body).unwrap_or_default();
        let boundary =
            |text: &str| text.split("boundary=").skip(1).flat_map(str::lines).take(1).collect::<String>();
        assert_eq!(body.replace(&boundary(&head), &boundary(&media_type)), expected, "{line}");
        assert!(head.contains(&format!("Host: {address}\r\n")) && !head.contains("Leak"), "{line}: {head}");
        head
    }

    #[needs(curl)]
    #[test]
    fn curl_sends_the_same_body() {
        for text in TEXTS {
            let form = |name: &str, value: &str, file: Option<&str>, is_multipart| Body::Form {
                fields: vec![Field {
                    name: name.into(),
                    value: value.into(),
                    file_name: file.map(Into::into),
                }],
                is_multipart,
            };
            for body in [
                Body::Text(text.into()),
                Body::Json(text.into()),
                form(text, text, None, false),
                form(text, "a", None, true),
                form("a", text, None, true),
                form(text, "a", Some("a"), true),
                form("a", text, Some("a"), true),
                form("a", "a", Some(text), true),
            ] {
                assert_sent(Request::new(Method::Post, "/", body));
            }
        }
    }

    #[needs(curl)]
    #[test]
    fn curl_sends_the_same_path_and_headers() {
        for text in TEXTS {
            let headers = [(text, ""), ("A", "replaced"), ("A", text)];
            let headers = headers.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
            let head = assert_sent(Request { headers, ..Request::get(text) });

            let values =
                Vec::from_iter(head.lines().filter_map(|line| line.strip_prefix("A:")).map(str::trim));
            assert_eq!(values, Vec::from_iter((!text.contains('\n')).then_some(text)));
            assert!(head.starts_with(&format!("GET /{} HTTP", wire::escaped(text))), "{head}");
        }
    }
}
