//! QUIC: streams of quinn over UDP, whose datagrams are lost, duplicated, delayed and reordered.

mod repeats;

use std::error::Error;
use std::sync::Arc;

use quinn::rustls::RootCertStore;
use quinn::rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use quinn::{ClientConfig, Connection, Endpoint, ServerConfig};
use sim_tokio::{PlanConfig, Simulation, on_tokio, on_tokio_task};
use test_needs::quick;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The certificate of the server and its key: the same in every process, as if they were read from a file.
fn certificate() -> Result<(CertificateDer<'static>, PrivatePkcs8KeyDer<'static>)> {
    // Ed25519 in PKCS #8, and the private key.
    let mut key = vec![0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];
    key.extend([7; 32]);
    let key = PrivatePkcs8KeyDer::from(key);
    let certificate = rcgen::CertificateParams::new(["server".to_owned()])?;
    Ok((certificate.self_signed(&rcgen::KeyPair::try_from(&key)?)?.into(), key))
}

/// Returns what arrives on each stream.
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

/// Sends `stream_bytes` on each of twenty streams, two at a time, and compares what comes back.
async fn transfer(stream_bytes: u32) -> Result<()> {
    let mut roots = RootCertStore::empty();
    roots.add(certificate()?.0)?;
    let mut endpoint = Endpoint::client("0.0.0.0:0".parse()?)?;
    endpoint.set_default_client_config(ClientConfig::with_root_certificates(Arc::new(roots))?);
    let mut transfers = 0..10_u8;
    while !transfers.is_empty() {
        let Ok(connection) = endpoint.connect("10.0.0.1:443".parse()?, "server")?.await else { continue };
        while let Some(number) = transfers.next() {
            let one = echo(&connection, number, stream_bytes);
            let another = echo(&connection, number + 100, stream_bytes);
            if let Err(error) = tokio::try_join!(one, another) {
                tracing::info!(%error, "tries again");
                transfers.start = number;
                break;
            }
        }
    }
    Ok(())
}

async fn echo(connection: &Connection, byte: u8, stream_bytes: u32) -> Result<()> {
    let (mut request, mut answer) = connection.open_bi().await?;
    let bytes: Vec<u8> = (0..stream_bytes).map(|at| (at / 251) as u8 ^ byte).collect();
    let write = async { Ok::<_, Box<dyn Error>>((request.write_all(&bytes).await?, request.finish()?)) };
    let read = async { Ok(answer.read_to_end(1_000_000).await?) };
    let (_, returned) = tokio::try_join!(write, read)?;
    assert!(returned == bytes, "stream {byte} returned other bytes");
    Ok(())
}

#[quick(seeds = 10)]
#[sim_tokio::test(seeds = 50)]
fn streams_survive_loss_and_duplication() -> Simulation {
    Simulation::new("transfers")
        .processes(1, |_| on_tokio(serve()))
        .workloads(2, |_| on_tokio(transfer(100_000)))
        .faults(PlanConfig::all())
}

fn task_nodes(stream_bytes: u32) -> Simulation {
    Simulation::new("transfers")
        .processes(1, |_| on_tokio_task(serve()))
        .workloads(2, move |_| on_tokio_task(transfer(stream_bytes)))
        .faults(PlanConfig::all())
}

#[quick(seeds = 5)]
#[sim_tokio::test(seeds = 50)]
fn streams_of_task_nodes_survive_loss_and_duplication() -> Simulation {
    task_nodes(100_000)
}

/// Each stream has only three datagrams, so that hundreds of seeds are cheap.
#[sim_tokio::test]
fn seeds_of_task_nodes_repeat() {
    repeats::assert_seeds_repeat(&task_nodes(3_000));
}
