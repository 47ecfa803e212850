//! Clients send requests on QUIC streams, and compare the echo.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use quinn::rustls::RootCertStore;
use quinn::rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use quinn::{ClientConfig, Endpoint, ServerConfig};
use sim_tokio::{PlanConfig, Simulation, on_tokio_task};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The certificate of the server and its key, which are the same in every node.
fn certificate() -> Result<(CertificateDer<'static>, PrivatePkcs8KeyDer<'static>)> {
    // Ed25519 in PKCS #8, and the private key.
    let mut key = vec![0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];
    key.extend([7; 32]);
    let key = PrivatePkcs8KeyDer::from(key);
    let certificate = rcgen::CertificateParams::new(["server".to_owned()])?;
    Ok((certificate.self_signed(&rcgen::KeyPair::try_from(&key)?)?.into(), key))
}

async fn serve() -> Result<()> {
    let (certificate, key) = certificate()?;
    let config = ServerConfig::with_single_cert(vec![certificate], key.into())?;
    let endpoint = Endpoint::server(config, "0.0.0.0:443".parse()?)?;
    while let Some(connecting) = endpoint.accept().await {
        tokio::spawn(async move {
            let Ok(connection) = connecting.await else { return };
            while let Ok((mut answer, mut request)) = connection.accept_bi().await {
                tokio::spawn(async move { tokio::io::copy(&mut request, &mut answer).await });
            }
        });
    }
    Ok(())
}

async fn session(endpoint: &Endpoint) -> Result<()> {
    let connection = endpoint.connect("10.0.0.1:443".parse()?, "server")?.await?;
    for round in 1..=10 {
        let bytes = vec![round; usize::from(round) * 500];
        let (mut request, mut answer) = connection.open_bi().await?;
        request.write_all(&bytes).await?;
        request.finish()?;

        assert!(answer.read_to_end(bytes.len()).await? == bytes, "the echo differs");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}

async fn client() -> Result<()> {
    let mut roots = RootCertStore::empty();
    roots.add(certificate()?.0)?;
    let mut endpoint = Endpoint::client("0.0.0.0:0".parse()?)?;
    endpoint.set_default_client_config(ClientConfig::with_root_certificates(Arc::new(roots))?);

    while session(&endpoint).await.is_err() {}
    Ok(())
}

#[sim_tokio::test]
fn echo() -> Simulation {
    Simulation::new("echo")
        .processes(1, |_| on_tokio_task(serve()))
        .workloads(2, |_| on_tokio_task(client()))
        .faults(PlanConfig::all())
}
