//! An HTTPS client that verifies and returns the server's certificate.

use super::http::Reply;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper_util::rt::TokioIo;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

/// The timeout for a request.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Sends a GET request and returns the response and the server's certificate. The certificate must be valid for `name`
/// and signed by a CA in `roots` (PEM).
pub async fn https_get(
    (address, port): (Ipv4Addr, u16),
    name: &str,
    roots: &str,
    path: &str,
) -> Result<(Reply, CertificateDer<'static>), String> {
    let result = tokio::time::timeout(TIMEOUT, fetch((address, port), name, roots, path)).await;
    result.map_err(|_| format!("{address}:{port}{path}: no response within {} s", TIMEOUT.as_secs()))?
}

async fn fetch(
    address: (Ipv4Addr, u16),
    name: &str,
    roots: &str,
    path: &str,
) -> Result<(Reply, CertificateDer<'static>), String> {
    let mut trusted = rustls::RootCertStore::empty();
    trusted.add_parsable_certificates(CertificateDer::pem_slice_iter(roots.as_bytes()).filter_map(Result::ok));
    let config = rustls::ClientConfig::builder_with_provider(quorumscale_util::tls::provider())
        .with_safe_default_protocol_versions()
        .expect("ring supports the default TLS versions")
        .with_root_certificates(trusted)
        .with_no_client_auth();
    let stream = tokio::net::TcpStream::connect(address).await.map_err(|e| format!("{address:?}: {e}"))?;
    let server = ServerName::try_from(name.to_owned()).expect("a name");
    let stream = tokio_rustls::TlsConnector::from(Arc::new(config)).connect(server, stream).await;
    let stream = stream.map_err(|e| format!("{address:?}: TLS: {e}"))?;
    let certificate = stream.get_ref().1.peer_certificates().expect("a certificate")[0].clone().into_owned();

    let http = |e: hyper::Error| format!("{address:?}{path}: {e}");
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(http)?;
    tokio::spawn(connection);
    let request = http::Request::get(path).header("host", name).body(Full::<Bytes>::default()).expect("a request");
    let (head, body) = sender.send_request(request).await.map_err(http)?.into_parts();
    let body = String::from_utf8_lossy(&body.collect().await.map_err(http)?.to_bytes()).into_owned();
    Ok((Reply { status: head.status.as_u16(), headers: head.headers, body }, certificate))
}
