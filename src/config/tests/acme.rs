//! Tests for the ACME settings.

use super::*;
use crate::{Acme, AcmeChallenge, ExternalAccount, Tls};
use quorumscale_util::sensitive::Sensitive;

/// Headscale's example configuration with a host name filled in.
const EXAMPLE_CONFIG: &str = "server_url: https://vpn.example.com\nlisten_addr: 0.0.0.0:443\ntls_letsencrypt_hostname: VPN.example.com\n\
                     tls_letsencrypt_cache_dir: /var/lib/headscale/cache\ntls_letsencrypt_challenge_type: HTTP-01\n\
                     tls_letsencrypt_listen: \":http\"\ntls_cert_path: \"\"\ntls_key_path: \"\"\n\
                     acme_url: https://acme-v02.api.letsencrypt.org/directory\nacme_email: \"\"\n";

fn acme(text: &str) -> Acme {
    match loaded(text).tls {
        Some(Tls::Acme(acme)) => acme,
        other => panic!("{other:?}"),
    }
}

#[test]
fn reads_headscale_acme_keys() {
    assert_eq!(warnings(EXAMPLE_CONFIG), Vec::<String>::new());
    let expected = Acme {
        host_name: "vpn.example.com".into(),
        directory: "https://acme-v02.api.letsencrypt.org/directory".into(),
        email: None,
        external_account: None,
        challenge: AcmeChallenge::Http("[::]:80".parse().unwrap()),
        profile: None,
        cache_dir: "/var/lib/headscale/cache".into(),
    };
    assert_eq!(acme(EXAMPLE_CONFIG), expected);
    let short =
        "server_url: https://vpn.example.com\nlisten_addr: \":https\"\ntls_letsencrypt_hostname: vpn.example.com\n";
    assert_eq!(acme(short), Acme { cache_dir: "/var/www/.cache".into(), ..expected });
    let alpn =
        EXAMPLE_CONFIG.replace("HTTP-01", "TLS-ALPN-01").replace("acme_email: \"\"", "acme_email: a@example.com");
    assert_eq!(warnings(&alpn), Vec::<String>::new());
    let alpn = acme(&alpn);
    assert_eq!((alpn.challenge, alpn.email.as_deref()), (AcmeChallenge::TlsAlpn, Some("a@example.com")));
}

#[test]
fn eab_key_accepts_any_base64_variant() {
    let bound = |key: &str| {
        acme(&format!("{EXAMPLE_CONFIG}acme_eab_kid: kid-1\nacme_eab_hmac_key: \"{key}\"\n")).external_account
    };
    let expected = ExternalAccount { key_id: "kid-1".into(), hmac_key: Sensitive::new(vec![0xfb, 0xff, 0xfe, 7]) };
    for key in ["-__-Bw", "+//+Bw==", " -__-Bw== "] {
        assert_eq!(bound(key), Some(expected.clone()), "{key}");
    }
    assert!(!format!("{expected:?}").contains("251"), "the key should be redacted");
    for (lines, expected) in [
        ("acme_eab_kid: kid-1\n", "acme_eab_hmac_key: must be set together with acme_eab_kid"),
        ("acme_eab_hmac_key: -__-Bw\n", "acme_eab_kid: must be set together with acme_eab_hmac_key"),
        ("acme_eab_kid: kid-1\nacme_eab_hmac_key: no secret\n", "acme_eab_hmac_key: must be the base64url-encoded key"),
    ] {
        let refused = refused(&format!("{EXAMPLE_CONFIG}{lines}"));
        assert!(refused.contains(expected) && !refused.contains("no secret"), "{lines}: {refused}");
    }
}

#[test]
fn reports_invalid_acme_settings() {
    let refusals = [
        ("tls_cert_path: \"\"", "tls_cert_path: c", "remove one or the other"),
        ("VPN.example.com", "\"*.example.com:443\"", "must be a single DNS name"),
        ("type: HTTP-01", "type: DNS-02", "must be HTTP-01, TLS-ALPN-01 or DNS-01"),
        ("listen: \":http\"", "listen: \":web\"", "must be IP:PORT"),
        ("acme_url: https", "acme_url: http", "must be the https:// URL of a CA's directory"),
        ("acme_email: \"\"", "acme_email: admin", "must be a single email address"),
        ("acme_email: \"\"", "acme_email: a@example.com,b@example.com", "must be a single email address"),
    ];
    for (from, to, expected) in refusals {
        assert!(EXAMPLE_CONFIG.contains(from), "{from}");
        let refused = refused(&EXAMPLE_CONFIG.replace(from, to));
        assert!(refused.contains(expected), "{to}: {refused}");
    }
    let warned = [
        ("url: https://vpn.example.com", "url: https://hs.example.com", "is not the host of server_url"),
        ("url: https://vpn", "url: http://vpn", "use https://"),
        ("listen: \":http\"", "listen: \":8080\"", "the CA always connects to port 80"),
    ];
    for (from, to, expected) in warned {
        let warned = warnings(&EXAMPLE_CONFIG.replace(from, to)).join("\n");
        assert!(warned.contains(expected), "{to}: {warned}");
    }
    let alpn = EXAMPLE_CONFIG.replace("HTTP-01", "TLS-ALPN-01").replace("0.0.0.0:443", "0.0.0.0:8443");
    assert!(warnings(&alpn).join("\n").contains("the CA always connects to port 443"));
}

#[test]
fn dns_challenge_and_profile_are_read() {
    let dns = acme(&(EXAMPLE_CONFIG.replace("HTTP-01", "DNS-01") + "\nacme_profile: tlsserver\n"));
    assert_eq!((dns.challenge, dns.profile.as_deref()), (AcmeChallenge::Dns, Some("tlsserver")));
    let address = acme("server_url: https://203.0.113.1\ntls_letsencrypt_hostname: 203.0.113.1\n");
    assert_eq!(address.profile.as_deref(), Some("shortlived"));
}
