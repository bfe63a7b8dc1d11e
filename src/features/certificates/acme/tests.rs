//! Tests how a replica uses the certificate in the state.

use super::renewal_info::tests::{EXAMPLE, certificate};
use super::*;
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderName, HeaderValue, Request, StatusCode, header};
use axum::routing::{MethodRouter, get, post};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorumscale_config::ExternalAccount;
use quorumscale_state::{Allocation, CertificateChallenge, CertificateOrder, Settings};
use quorumscale_util::sensitive::Sensitive;
use rustls::pki_types::{CertificateDer, ServerName};
use serde_json::{Value, json};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tower::ServiceExt;
use tower_http::set_header::SetResponseHeaderLayer;

const NAME: &str = "vpn.example.com";

fn acme(challenge: AcmeChallenge) -> Acme {
    acme_at("https://ca.invalid/directory", challenge)
}

pub(super) fn acme_at(directory: &str, challenge: AcmeChallenge) -> Acme {
    let cluster = Cluster::in_memory(Settings {
        prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
        prefix_v6: None,
        allocation: Allocation::Sequential,
        base_domain: String::new(),
        node_expiry: Duration::ZERO,
        ephemeral_timeout: Duration::from_secs(120),
    });
    let config = quorumscale_config::Acme {
        host_name: NAME.into(),
        directory: directory.into(),
        email: None,
        external_account: None,
        challenge,
        profile: None,
        cache_dir: "/nowhere".into(),
    };
    Acme::new(&config, Default::default(), &cluster)
}

impl Acme {
    async fn advance(&self, step: CertificateStep) {
        self.cluster.write(Command::AdvanceCertificate { id: self.id.clone(), step }).await.unwrap();
    }

    /// Stores a challenge from the CA.
    async fn store_challenge(&self) {
        let challenge = Some(CertificateChallenge { token: "token".into(), answer: "token.thumbprint".into() });
        let order = CertificateOrder { url: "https://ca.invalid/order".into(), key: String::new(), challenge };
        self.advance(CertificateStep::Ordered(order)).await;
    }

    async fn issue(&self) -> CertificateDer<'static> {
        let generated = rcgen::generate_simple_self_signed([NAME.to_owned()]).unwrap();
        let key = self.cluster.seal(CERTIFICATE_KEY, generated.signing_key.serialize_pem().as_bytes()).unwrap();
        let later = Time::now() + Duration::from_secs(3600);
        let issued = IssuedCertificate { chain: generated.cert.pem(), key, not_after: later, renew_at: later };
        self.advance(CertificateStep::Issued(issued)).await;
        generated.cert.der().clone()
    }

    /// Returns whether a client that trusts this certificate can connect.
    async fn serves(&self, trusted: &CertificateDer<'static>) -> bool {
        let mut roots = rustls::RootCertStore::empty();
        roots.add(trusted.clone()).unwrap();
        let client = rustls::ClientConfig::builder_with_provider(quorumscale_util::tls::provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let (near, far) = tokio::io::duplex(64 * 1024);
        let connector = tokio_rustls::TlsConnector::from(Arc::new(client));
        let connects = connector.connect(ServerName::try_from(NAME).unwrap(), near);
        let (accepted, connected) = tokio::join!(self.acceptor().accept(far), connects);
        accepted.is_ok() && connected.is_ok()
    }
}

#[tokio::test]
async fn certificate_is_served_once_issued() {
    for challenge in [AcmeChallenge::Http("127.0.0.1:80".parse().unwrap()), AcmeChallenge::TlsAlpn] {
        let acme = acme(challenge);
        let other = rcgen::generate_simple_self_signed([NAME.to_owned()]).unwrap();
        assert!(!acme.serves(other.cert.der()).await, "no certificate has been issued yet");
        for _ in 0..2 {
            let issued = acme.issue().await;
            acme.install(acme.record().issued.as_ref());
            assert!(acme.serves(&issued).await, "{challenge:?}");
        }
    }
}

#[tokio::test]
async fn any_replica_serves_challenge_and_redirect() {
    let acme = acme(AcmeChallenge::Http("127.0.0.1:80".parse().unwrap()));
    acme.store_challenge().await;
    let send = async |uri: &str| {
        let request = Request::get(uri).body(Body::empty()).unwrap();
        let response = acme.router("https://vpn.example.com:8443").oneshot(request).await.unwrap();
        let location = response.headers().get(header::LOCATION).map(|to| to.to_str().unwrap().to_owned());
        let status = response.status();
        let body = axum::body::to_bytes(response.into_body(), 1000).await.unwrap();
        (status, location.unwrap_or_else(|| String::from_utf8(body.to_vec()).unwrap()))
    };
    assert_eq!(send("/.well-known/acme-challenge/token").await, (StatusCode::OK, "token.thumbprint".into()));
    assert_eq!(send("/.well-known/acme-challenge/other").await.0, StatusCode::NOT_FOUND);
    let redirected = |to: &str| (StatusCode::FOUND, format!("https://vpn.example.com:8443{to}"));
    assert_eq!(send("/register/x?y=z").await, redirected("/register/x?y=z"));
    assert_eq!(send("*").await, redirected("/"));
}

#[tokio::test]
async fn ca_error_is_reported_until_issuance() {
    let acme = acme(AcmeChallenge::TlsAlpn);
    let next = Time(4_000_000_000_123);
    acme.advance(CertificateStep::Failed { reason: "the CA is unreachable".into(), next, ends_order: true }).await;
    let warning = |acme: &Acme| trouble(&acme.id, &acme.record());
    let expected = "there is no certificate for vpn.example.com: the CA is unreachable. The next attempt is at \
                    2096-10-02T07:06:40Z, or send SIGHUP to retry now";
    assert_eq!(warning(&acme).as_deref(), Some(expected));
    let is_due = |acme: &Acme| is_due(&acme.record(), Time(0), Time::now());
    assert!(!is_due(&acme));
    acme.try_now().await;
    assert!(is_due(&acme), "a manual retry should clear the backoff");
    acme.issue().await;
    assert_eq!(warning(&acme), None);
}

#[tokio::test]
async fn headscale_certificate_is_reused() {
    let mut acme = acme(AcmeChallenge::TlsAlpn);
    acme.config.cache_dir = quorumscale_testing::project_root().join("tests/fixtures/headscale-cache");
    acme.attempt(&acme.record()).await;
    let issued = acme.record().issued.unwrap();
    assert!(issued.renew_at > Time::now() && issued.renew_at < issued.not_after);
    acme.install(Some(&issued));
    assert!(acme.served.get().is_some());
}

#[tokio::test]
async fn correction_during_an_attempt_skips_the_backoff() {
    for is_corrected in [false, true] {
        let (directory, orders) = failing_ca(false).await;
        let mut acme = acme_at(&directory, AcmeChallenge::TlsAlpn);
        // The settings change once the CA has received the order.
        acme.https = Live::new(move || Https { for_nodes: is_corrected && !orders.is_empty(), ..Https::default() });
        acme.attempt(&acme.record()).await;
        assert!(acme.record().trouble.is_some());
        assert_eq!(is_due(&acme.record(), Time(0), acme.cluster.now()), is_corrected);
    }
}

/// Starts a CA that fails every order. Returns its directory URL and the orders that it receives. `replaces` controls
/// whether an order may replace a certificate.
async fn failing_ca(replaces: bool) -> (String, UnboundedReceiver<Value>) {
    failing_ca_with(replaces, post(async || (StatusCode::CREATED, Json(json!({"status": "valid"}))))).await
}

/// Returns the payload of a signed request.
fn payload(signed: &Value) -> Value {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(signed["payload"].as_str().unwrap()).unwrap()).unwrap()
}

/// Like [`failing_ca`], with a handler for `newAccount` and for updates of the account.
async fn failing_ca_with(replaces: bool, accounts: MethodRouter<Value>) -> (String, UnboundedReceiver<Value>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let directory = json!({
        "newNonce": format!("{url}/nonce"), "newAccount": format!("{url}/account"), "newOrder": format!("{url}/orders"),
        "renewalInfo": format!("{url}/info"),
    });
    let (sender, orders) = unbounded_channel();
    let order = json!({
        "status": "invalid", "identifiers": [], "authorizations": [], "finalize": format!("{url}/finalize"),
    });
    let place = async move |State(order): State<Value>, Json(signed): Json<Value>| {
        let request = payload(&signed);
        sender.send(request.clone()).unwrap();
        if request["replaces"].is_string() && !replaces {
            let problem = json!({"type": "urn:ietf:params:acme:error:alreadyReplaced", "status": 409});
            return (StatusCode::CONFLICT, Json(problem));
        }
        let mut order = order;
        if request["replaces"].is_string() {
            order["replaces"] = request["replaces"].clone();
        }
        (StatusCode::CREATED, Json(order))
    };
    let router = axum::Router::new()
        .route("/", get(async move || Json(directory)))
        .route("/nonce", get(async || ()))
        .route("/account", accounts.clone())
        .route("/1", accounts)
        .route("/orders", post(place))
        .with_state(order)
        .layer(SetResponseHeaderLayer::overriding(
            HeaderName::from_static("replay-nonce"),
            HeaderValue::from_static("n"),
        ))
        .layer(SetResponseHeaderLayer::overriding(
            header::LOCATION,
            HeaderValue::from_str(&format!("{url}/1")).unwrap(),
        ));
    tokio::spawn(async { axum::serve(listener, router).await });
    (url, orders)
}

#[tokio::test]
async fn renewal_sends_replaces_unless_rejected() {
    for replaces in [true, false] {
        let (directory, mut orders) = failing_ca(replaces).await;
        let acme = acme_at(&directory, AcmeChallenge::TlsAlpn);
        acme.attempt(&acme.record()).await;
        let first = orders.try_recv().unwrap();
        assert_eq!(
            (&first["replaces"], orders.try_recv().is_err()),
            (&Value::Null, true),
            "no certificate has been issued yet"
        );

        let later = Time::now() + Duration::from_secs(3600);
        let issued = IssuedCertificate { chain: certificate(), key: String::new(), not_after: later, renew_at: later };
        acme.advance(CertificateStep::Issued(issued)).await;
        acme.attempt(&acme.record()).await;
        assert_eq!(orders.try_recv().unwrap()["replaces"], EXAMPLE);
        let second = orders.try_recv().ok().map(|order| order["replaces"].clone());
        assert_eq!(second, (!replaces).then_some(Value::Null));
        let reason = acme.record().trouble.unwrap().reason;
        assert!(reason.contains("the CA rejected the order"), "the order should have been placed: {reason}");
    }
}

/// Starts a CA that requires a contact for new accounts, as Google Trust Services does. Returns its directory URL, and
/// the account requests and orders that it receives. `knows_keys` controls whether it finds the account of a stored key.
async fn strict_ca(knows_keys: bool) -> (String, UnboundedReceiver<Value>, UnboundedReceiver<Value>) {
    let (sender, requests) = unbounded_channel();
    let account = async move |Json(signed): Json<Value>| {
        let request = payload(&signed);
        sender.send(request.clone()).unwrap();
        let refuse = |kind: &str, detail: &str| {
            let problem = json!({"type": format!("urn:ietf:params:acme:error:{kind}"), "detail": detail});
            (StatusCode::BAD_REQUEST, Json(problem))
        };
        match (request["onlyReturnExisting"] == true, request["contact"][0].as_str()) {
            (true, _) if !knows_keys => refuse("accountDoesNotExist", "No such account."),
            (false, None) => refuse("malformed", "Accounts must have at least one contact."),
            (false, Some("mailto:admin@invalid")) => refuse("invalidContact", "Bad domain."),
            _ => (StatusCode::OK, Json(json!({"status": "valid"}))),
        }
    };
    let (directory, orders) = failing_ca_with(true, post(account)).await;
    (directory, requests, orders)
}

#[tokio::test]
async fn new_account_includes_contact() {
    let binding = ExternalAccount { key_id: "kid-1".into(), hmac_key: Sensitive::new(vec![1; 32]) };
    for external_account in [None, Some(binding)] {
        let (directory, mut requests, mut orders) = strict_ca(false).await;
        let mut acme = acme_at(&directory, AcmeChallenge::TlsAlpn);
        acme.config.external_account = external_account;
        for (email, remedy, reason) in [
            (None, "set acme_email", "at least one contact)"),
            (Some("admin@invalid"), "check acme_email (admin@invalid) (", "Bad domain)"),
            (Some("admin@example.com"), "", "the CA rejected the order without giving a reason"),
        ] {
            acme.config.email = email.map(String::from);
            acme.attempt(&acme.record()).await;
            let found = acme.record().trouble.unwrap().reason;
            assert!(found.starts_with(remedy) && found.ends_with(reason), "{found}");
            let last = std::iter::from_fn(|| requests.try_recv().ok()).last().unwrap();
            let is_bound = last["externalAccountBinding"].is_object();
            assert_eq!(is_bound, acme.config.external_account.is_some());
        }
        assert!(orders.try_recv().is_ok() && acme.record().account_key.is_some());
    }
}

#[tokio::test]
async fn any_refusal_is_quoted_and_its_delay_is_honored() {
    let subproblem = r#"{"type": "new", "detail": "See below.", "subproblems": [{"detail": "No\u001b[2J way."}]}"#;
    for (status, body, expected) in [
        (503, r#"{"type": "urn:ietf:params:acme:error:serverInternal"}"#, r#"the CA returned "serverInternal": 503"#),
        (429, r#"{"message": "Slow down"}"#, "the CA returned 429 Too Many Requests: Slow down"),
        (502, "<html><title>Maintenance</title></html>", "returned 502 Bad Gateway: Maintenance"),
        (403, subproblem, r#""new": See below: No [2J way"#),
    ] {
        let refuse = async move || (StatusCode::from_u16(status).unwrap(), [(header::RETRY_AFTER, "7200")], body);
        let (directory, _orders) = failing_ca_with(true, post(refuse)).await;
        let acme = acme_at(&directory, AcmeChallenge::TlsAlpn);
        acme.attempt(&acme.record()).await;
        let trouble = acme.record().trouble.unwrap();
        assert!(trouble.reason.contains(expected), "{}", trouble.reason);
        assert!(trouble.next.since(acme.cluster.now()) > Duration::from_secs(7000), "{status}");
    }
}

#[tokio::test]
async fn stored_account_key_is_used_whether_or_not_the_ca_knows_it() {
    for knows_keys in [true, false] {
        let (directory, mut requests, _orders) = strict_ca(knows_keys).await;
        let mut acme = acme_at(&directory, AcmeChallenge::TlsAlpn);
        let mut keys = Vec::new();
        for email in ["old@example.com", "new@example.com"] {
            acme.config.email = Some(email.into());
            acme.attempt(&acme.record()).await;
            let last = std::iter::from_fn(|| requests.try_recv().ok()).last().unwrap();
            assert_eq!(last["contact"], json!([format!("mailto:{email}")]));
            keys.push(acme.record().account_key.unwrap());
        }
        assert_eq!(keys[0], keys[1]);
    }
}

/// Starts a CA that creates one account, as single-use binding credentials allow, and never sends that response. Also
/// returns the public key of each request for an account, and the orders.
async fn ca_that_loses_its_response() -> (Acme, UnboundedReceiver<Value>, UnboundedReceiver<Value>) {
    let (sender, keys) = unbounded_channel();
    let registered = Arc::new(std::sync::OnceLock::new());
    let account = async move |Json(signed): Json<Value>| {
        let header = URL_SAFE_NO_PAD.decode(signed["protected"].as_str().unwrap()).unwrap();
        let key = serde_json::from_slice::<Value>(&header).unwrap()["jwk"].clone();
        let is_first = registered.set(key.clone()).is_ok();
        sender.send(key.clone()).unwrap();
        if is_first {
            std::future::pending::<()>().await;
        }
        match registered.get() == Some(&key) {
            true => (StatusCode::OK, Json(json!({"status": "valid"}))),
            false => (StatusCode::FORBIDDEN, Json(json!({"type": "urn:ietf:params:acme:error:unauthorized"}))),
        }
    };
    let (directory, orders) = failing_ca_with(true, post(account)).await;
    (acme_at(&directory, AcmeChallenge::TlsAlpn), keys, orders)
}

#[tokio::test]
async fn next_leader_uses_the_account_whose_response_was_lost() {
    for has_read_the_key in [true, false] {
        let (acme, mut keys, mut orders) = ca_that_loses_its_response().await;
        let empty = acme.record();
        let first = tokio::select! {
            () = acme.attempt(&empty) => panic!("the attempt should wait for the CA"),
            key = keys.recv() => key.unwrap(),
        };
        let stored = acme.record();
        acme.attempt(if has_read_the_key { &stored } else { &empty }).await;
        assert_eq!(keys.try_recv().unwrap(), first);
        assert!(orders.try_recv().is_ok(), "{:?}", acme.record().trouble);
        assert_eq!(acme.record().account_key, stored.account_key);
    }
}
