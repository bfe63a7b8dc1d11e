//! Parses the main listener's TLS settings: certificate files or ACME.

use crate::reader::{Reader, default_of};
use crate::{Acme, AcmeChallenge, CertificateAuthority, ExternalAccount, ServerUrl, Tls, TlsFiles, key};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorumscale_util::sensitive::Sensitive;
use rustls_pki_types::DnsName;
use std::net::SocketAddr;

const HOST_NAME: &str = "tls_letsencrypt_hostname";
const CACHE: &str = "tls_letsencrypt_cache_dir";

pub(super) fn authority(reader: &mut Reader) -> CertificateAuthority {
    CertificateAuthority {
        directory: directory(reader),
        email: reader.find(key::ACME_EMAIL),
        external_account: external_account(reader),
        profile: reader.find(key::ACME_PROFILE),
    }
}

/// Returns `None` for plain HTTP. Invalid keys are reported even if they have no effect.
pub(super) fn tls(reader: &mut Reader, listen_addr: SocketAddr, ca: &CertificateAuthority) -> Option<Tls> {
    let files = files(reader);
    let host_name = reader.non_empty(HOST_NAME);
    let challenge = challenge(reader, listen_addr, host_name.is_some());
    let cache_dir = reader.path(CACHE);
    let Some(host_name) = host_name else {
        if cache_dir.is_some() {
            reader.info(format!("ignoring {CACHE}: {HOST_NAME} is not set"));
        }
        return files.map(Tls::Files);
    };
    if cache_dir.is_some() {
        reader.info(format!(
            "{CACHE}: certificates are stored encrypted in the cluster. This directory is only used to import \
             Headscale's certificate"
        ));
    }
    if reader.non_empty("tls_cert_path").is_some() || reader.non_empty("tls_key_path").is_some() {
        reader.problem(
            HOST_NAME,
            &host_name,
            "cannot be combined with tls_cert_path or tls_key_path: remove one or the other",
        );
    }
    let address = host_name.trim_matches(['[', ']']).parse::<std::net::IpAddr>().ok();
    if address.is_some() && challenge == AcmeChallenge::Dns {
        reader.problem(
            HOST_NAME,
            &host_name,
            "is an IP address, which DNS-01 cannot validate: use HTTP-01 or TLS-ALPN-01",
        );
    } else if address.is_none() && DnsName::try_from(host_name.as_str()).is_err() {
        reader.problem(HOST_NAME, &host_name, "must be a single DNS name, such as vpn.example.com, or an IP address");
    }
    let cache_dir = cache_dir.unwrap_or_else(|| default_of(CACHE).into());
    // Let's Encrypt issues certificates for addresses only with this profile.
    let needs_profile = address.is_some() && ca.directory.contains(".letsencrypt.org/");
    let profile = ca.profile.clone().or(needs_profile.then(|| "shortlived".into()));
    let host_name = address.map_or(host_name.to_lowercase(), |address| address.to_string());
    Some(Tls::Acme(Acme { profile, cache_dir, ..ca.for_name(host_name, challenge) }))
}

/// Reports mismatches between `server_url` and the ACME certificate.
pub(super) fn check_name(reader: &mut Reader, tls: Option<&Tls>, server_url: &ServerUrl) {
    let Some(Tls::Acme(acme)) = tls else { return };
    if !server_url.is_https() {
        reader.warn(format!(
            "server_url {:?} is plain HTTP, but {HOST_NAME} enables TLS on listen_addr: use https://",
            server_url.as_str()
        ));
    } else if server_url.host().trim_matches(['[', ']']) != acme.host_name {
        reader.warn(format!(
            "{HOST_NAME} {:?} is not the host of server_url {:?}: clients will reject the certificate",
            acme.host_name,
            server_url.as_str()
        ));
    }
}

fn files(reader: &mut Reader) -> Option<TlsFiles> {
    match (reader.path("tls_cert_path"), reader.path("tls_key_path")) {
        (Some(cert), Some(key)) => Some(TlsFiles { cert, key }),
        (None, None) => None,
        (Some(_), None) => {
            reader.problem("tls_key_path", "", "must be set together with tls_cert_path");
            None
        }
        (None, Some(_)) => {
            reader.problem("tls_cert_path", "", "must be set together with tls_key_path");
            None
        }
    }
}

fn directory(reader: &mut Reader) -> String {
    const KEY: &str = "acme_url";
    let url = reader.text_or_default(KEY);
    let uri: Option<http::Uri> = url.parse().ok();
    if uri.is_none_or(|uri| uri.scheme_str() != Some("https") || uri.host().is_none()) {
        reader.problem(
            KEY,
            &url,
            format_args!("must be the https:// URL of a CA's directory, such as {}", default_of(KEY)),
        );
    } else {
        super::check_url(reader, KEY, &url);
    }
    url
}

/// Reads the external account binding. CAs issue the key as base64url, but standard base64 and padding are accepted
/// too.
fn external_account(reader: &mut Reader) -> Option<ExternalAccount> {
    const KEY_ID: &str = "acme_eab_kid";
    const HMAC_KEY: &str = "acme_eab_hmac_key";
    let (key_id, text) = (reader.non_empty(KEY_ID), reader.non_empty(HMAC_KEY).map(Sensitive::new));
    let (key_id, text) = match (key_id, text) {
        (Some(key_id), Some(text)) => (key_id, text),
        (None, None) => return None,
        (Some(_), None) => {
            reader.problem(HMAC_KEY, "", format_args!("must be set together with {KEY_ID}"));
            return None;
        }
        (None, Some(_)) => {
            reader.problem(KEY_ID, "", format_args!("must be set together with {HMAC_KEY}"));
            return None;
        }
    };
    let plain = Sensitive::new(text.trim().trim_end_matches('=').replace('+', "-").replace('/', "_"));
    match URL_SAFE_NO_PAD.decode(plain.as_bytes()) {
        Ok(key) if !key.is_empty() => Some(ExternalAccount { key_id, hmac_key: Sensitive::new(key) }),
        // Never echo a secret, even an invalid one.
        _ => {
            reader.problem(HMAC_KEY, "", "must be the base64url-encoded key that the CA issued");
            None
        }
    }
}

/// Reads the challenge type. Warns about required port forwarding only if `is_used` is true.
fn challenge(reader: &mut Reader, listen_addr: SocketAddr, is_used: bool) -> AcmeChallenge {
    const KEY: &str = "tls_letsencrypt_challenge_type";
    const LISTEN: &str = "tls_letsencrypt_listen";
    let listener = reader.listen_addr(LISTEN).flatten().unwrap_or(SocketAddr::from(([0_u16; 8], 80)));
    match reader.text_or_default(KEY).as_str() {
        "HTTP-01" => {
            if is_used && listener.port() != 80 {
                reader.warn(format!(
                    "{LISTEN} {listener}: the CA always connects to port 80 of {HOST_NAME}: forward that port to \
                     this one"
                ));
            }
            AcmeChallenge::Http(listener)
        }
        "TLS-ALPN-01" => {
            if is_used && listen_addr.port() != 443 {
                reader.warn(format!(
                    "{KEY} TLS-ALPN-01 with listen_addr {listen_addr}: the CA always connects to port 443 of \
                     {HOST_NAME}: forward that port to this one without terminating TLS"
                ));
            }
            AcmeChallenge::TlsAlpn
        }
        "DNS-01" => AcmeChallenge::Dns,
        other => {
            reader.problem(KEY, other, "must be HTTP-01, TLS-ALPN-01 or DNS-01");
            AcmeChallenge::TlsAlpn
        }
    }
}
