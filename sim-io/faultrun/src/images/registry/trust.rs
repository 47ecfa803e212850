//! Decides whether the certificate of a server is trusted, as Docker does.
//!
//! Unlike rustls, Go accepts a certificate that is itself among the trusted ones, even if it is marked as an authority.
//! `openssl req -x509` makes such certificates.
//!
//! Invariant: the name, the dates and the server's possession of the key are always checked.

use std::path::{Path, PathBuf};
use std::{env, fs};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use sim_cli::internal::out::{escaped, print_error};

/// The bundles of Debian and Alpine, Fedora, and SUSE, and that of macOS and the BSDs.
const SYSTEM_BUNDLES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];
const SYSTEM_FOLDERS: &str = "/etc/ssl/certs:/etc/pki/tls/certs";

#[derive(Debug)]
pub(super) struct Trust {
    certificates: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Trust {
    pub(super) fn new(registry: &str, algorithms: WebPkiSupportedAlgorithms) -> Self {
        let (certificates, mut roots) = (certificates(registry), RootCertStore::empty());
        roots.add_parsable_certificates(certificates.iter().cloned());
        Self { certificates, roots, algorithms }
    }
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = ParsedCertificate::try_from(own)?;
        match verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, chain, now, self.algorithms.all)
        {
            Err(Error::InvalidCertificate(error)) if lacks_issuer(&error) => {
                if !self.certificates.contains(own) {
                    return Err(CertificateError::UnknownIssuer.into());
                }
            }
            result => result?,
        }
        verify_server_name(&parsed, name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, own, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, own, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// webpki reports these errors only for a certificate with valid dates. A test with an expired one holds it to that.
fn lacks_issuer(error: &CertificateError) -> bool {
    match error {
        CertificateError::UnknownIssuer => true,
        CertificateError::Other(other) => other.0.downcast_ref() == Some(&webpki::Error::CaUsedAsEndEntity),
        _ => false,
    }
}

/// Those that the system trusts, and those that Docker and podman trust for `registry`.
fn certificates(registry: &str) -> Vec<CertificateDer<'static>> {
    let variable = |name| env::var_os(name).filter(|value| !value.is_empty());
    let system = SYSTEM_BUNDLES.into_iter().map(PathBuf::from).find(|bundle| bundle.exists());
    let mut files = Vec::from_iter(variable("SSL_CERT_FILE").map(PathBuf::from).or(system));
    for folder in ["/etc/docker/certs.d", "/etc/containers/certs.d"] {
        let own = files_in(Path::new(folder).join(registry));
        files.extend(own.filter(|file| file.extension() == Some("crt".as_ref())));
    }
    let mut texts = Vec::new();
    for file in files {
        match fs::read(&file) {
            Ok(text) => texts.push(text),
            Err(error) => print_error(&escaped(&format!("warning: cannot read {}: {error}", file.display()))),
        }
    }
    // These folders also have private files.
    let folders = variable("SSL_CERT_DIR").unwrap_or(SYSTEM_FOLDERS.into());
    texts.extend(env::split_paths(&folders).flat_map(files_in).filter_map(|file| fs::read(file).ok()));
    let mut all: Vec<_> =
        texts.iter().flat_map(|text| CertificateDer::pem_slice_iter(text).flatten()).collect();
    all.sort_by(|a, b| a[..].cmp(b));
    all.dedup();
    all
}

fn files_in(folder: PathBuf) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|file| file.path()).filter(|file| file.is_file())
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::Duration;

    use super::*;

    #[test_needs::needs(openssl)]
    #[test]
    fn a_trusted_certificate_is_valid_only_between_its_dates() {
        let arguments = "req -x509 -newkey ed25519 -nodes -keyout - -days 2 -subj /CN=a -addext subjectAltName=DNS:a.test";
        for role in ["basicConstraints=CA:TRUE", "basicConstraints=CA:FALSE"] {
            let made = Command::new("openssl").args(arguments.split(' ')).args(["-addext", role]).output();
            let own = CertificateDer::from_pem_slice(&made.unwrap().stdout).unwrap();
            let algorithms = super::super::tls::provider().signature_verification_algorithms;
            let trust = Trust { certificates: vec![own.clone()], roots: RootCertStore::empty(), algorithms };
            let is_valid_after = |days: i64| {
                let seconds = UnixTime::now().as_secs().saturating_add_signed(days * 24 * 3_600);
                let time = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
                trust.verify_server_cert(&own, &[], &"a.test".try_into().unwrap(), &[], time).is_ok()
            };
            assert_eq!([-1, 1, 3].map(is_valid_after), [false, true, false], "{role}");
        }
    }
}
