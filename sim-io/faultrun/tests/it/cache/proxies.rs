//! `pull` through a proxy on loopback, from a registry with a self-signed certificate.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use test_needs::needs;

use super::User;
use super::sample::Sample;
use super::server::{Repository, Request};
use crate::project::Ended;

/// Accepts a tunnel of HTTP or SOCKS5, whatever its destination.
fn accept_tunnel(stream: &mut TcpStream) {
    let mut bytes = [0; 512];
    stream.peek(&mut bytes).unwrap();
    if bytes[0] == b'C' {
        Request::read(stream).unwrap();
        return stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").unwrap();
    }
    // The methods of authentication, and then the name with its port.
    for (head, tail, answer) in [(2, 0, &[5, 0][..]), (5, 2, &[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])] {
        stream.read_exact(&mut bytes[..head]).unwrap();
        stream.read_exact(&mut vec![0; usize::from(bytes[head - 1]) + tail]).unwrap();
        stream.write_all(answer).unwrap();
    }
}

/// The address of a proxy that answers as `registry.test` itself. The certificate is `certs/own`.
fn start_proxy(user: &User) -> String {
    let arguments = "req -x509 -newkey ed25519 -nodes -subj /CN=test -keyout key -out certs/own \
        -addext subjectAltName=DNS:registry.test";
    Command::new("openssl").args(arguments.split(' ')).current_dir(user.0.path("")).output().unwrap();
    let chain = vec![CertificateDer::from_pem_file(user.0.path("certs/own")).unwrap()];
    let key = PrivateKeyDer::from_pem_file(user.0.path("key")).unwrap();
    #[allow(deprecated, reason = "ring is the only provider")]
    let config =
        Arc::new(ServerConfig::builder().with_no_client_auth().with_single_cert(chain, key).unwrap());
    let (listener, repository) =
        (TcpListener::bind("127.0.0.1:0").unwrap(), Repository::of(&Sample::of(&["a=1"])));
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            accept_tunnel(&mut stream);
            let mut stream = StreamOwned::new(ServerConnection::new(config.clone()).unwrap(), stream);
            if let Some(request) = Request::read(&mut stream) {
                repository.answer(&request).write(&mut stream);
            }
        }
    });
    address
}

#[needs(openssl)]
#[test]
fn a_trusted_certificate_is_accepted_for_its_name_through_each_kind_of_proxy() {
    let user = User::new().with("certs/README", "no certificate");
    let proxy = start_proxy(&user);
    let pull = |host: &str, scheme: &str, trust: (&str, &str)| {
        let mut command = user.command(&format!("pull {host}/app:1"));
        Ended::from(command.env("HTTPS_PROXY", format!("{scheme}{proxy}")).envs([trust]).output().unwrap())
    };
    let file = ("SSL_CERT_FILE", "certs/own");
    pull("registry.test", "http://", file).expect(0, &["pulled "]);
    pull("registry.test", "socks5://", ("SSL_CERT_DIR", "missing:certs")).expect(0, &["is up to date"]);
    pull("other.test", "", file).expect(2, &["not valid for name"]);
    pull("registry.test", "ftp://", file).expect(2, &["the proxy of $HTTPS_PROXY"]);
    let route = format!("through the proxy {proxy} of $HTTPS_PROXY");
    pull("registry.test", "", ("SSL_CERT_FILE", "")).expect(2, &[&route, "help: to trust the certificate"]);
}
