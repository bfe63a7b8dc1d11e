//! Tests how a replica serves and keeps the certificates of applications.

use super::super::Acme;
use super::super::tests::acme_at;
use super::ordering::share_account;
use super::*;
use quorumscale_config::AcmeChallenge;
use quorumscale_state::apps::{AppEdit, AppSpec, PutApp, Target, TargetHost};
use quorumscale_state::{CertificateStep, Command, IssuedCertificate, Time};
use rustls::pki_types::CertificateDer;
use std::time::Duration;

const CA: &str = "https://ca.invalid/directory";
const WIKI: &str = "wiki.example.com";

/// Returns the main listener's ACME client, and the certificates of the applications `wiki` and `git`.
async fn published() -> (Acme, AppCertificates) {
    let server = acme_at(CA, AcmeChallenge::TlsAlpn);
    for name in ["wiki", "git"] {
        let target = Target { host: TargetHost::Address([10, 0, 0, 1].into()), port: 80 };
        let spec = AppSpec::new(format!("{name}.example.com").parse().unwrap(), vec![target]);
        let put = PutApp { name: name.parse().unwrap(), spec, replaces: None, policy: None };
        server.cluster.write(Command::App(AppEdit::Put(Box::new(put)))).await.unwrap();
    }
    let certificates = AppCertificates::new(&server.cluster, CA.into());
    (server, certificates)
}

impl AppCertificates {
    async fn advance(&self, domain: &str, step: CertificateStep) {
        self.cluster.write(Command::AdvanceCertificate { id: self.id(domain), step }).await.unwrap();
    }

    async fn issue(&self, domain: &str) -> CertificateDer<'static> {
        let generated = rcgen::generate_simple_self_signed([domain.to_owned()]).unwrap();
        let key = self.cluster.seal(CERTIFICATE_KEY, generated.signing_key.serialize_pem().as_bytes()).unwrap();
        let later = Time::now() + Duration::from_secs(3600);
        let issued = IssuedCertificate { chain: generated.cert.pem(), key, not_after: later, renew_at: later };
        self.advance(domain, CertificateStep::Issued(issued)).await;
        generated.cert.der().clone()
    }

    fn served(&self, domain: &str) -> Option<CertificateDer<'static>> {
        Some(self.find(domain)?.cert[0].clone())
    }
}

#[tokio::test]
async fn serves_only_the_current_certificate_of_an_application() {
    let (server, certificates) = published().await;
    assert_eq!(certificates.served(WIKI), None);
    for _ in 0..2 {
        let issued = certificates.issue(WIKI).await;
        assert_eq!(certificates.served(WIKI), Some(issued));
    }
    assert_eq!(certificates.served("git.example.com"), None);
    certificates.issue(&server.id.host_name).await;
    assert_eq!(certificates.served(&server.id.host_name), None, "the server's name is not an application");

    let id = apps::by_domain(&server.cluster.view(), WIKI).unwrap().id;
    server.cluster.write(Command::App(AppEdit::Delete(id))).await.unwrap();
    assert_eq!(certificates.served(WIKI), None);
}

#[tokio::test]
async fn previous_ca_is_served_until_the_new_one_issues() {
    let (server, old) = published().await;
    let new = AppCertificates::new(&server.cluster, "https://new.invalid/directory".into());
    let first = old.issue(WIKI).await;
    assert_eq!(new.served(WIKI), Some(first));
    let second = new.issue(WIKI).await;
    assert_eq!(new.served(WIKI), Some(second));
}

#[tokio::test]
async fn issuance_keeps_the_backoff_of_other_names() {
    let (server, certificates) = published().await;
    let next = Time::now() + Duration::from_secs(600);
    let failed = CertificateStep::Failed { reason: "refused".into(), next, ends_order: true };
    certificates.advance(WIKI, failed.clone()).await;
    certificates.advance(&server.id.host_name, failed).await;

    certificates.issue("git.example.com").await;
    assert!(server.record().trouble.is_some());
    certificates.issue(&server.id.host_name).await;
    let failure = certificates.failure(&server.cluster.view()).unwrap();
    assert!(failure.starts_with("there is no certificate for wiki.example.com: refused."), "{failure}");
    assert!(failure.ends_with("\"quorumscale apps status wiki --retry\""), "{failure}");
}

#[tokio::test]
async fn domains_share_one_account_with_each_ca() {
    let (server, certificates) = published().await;
    certificates.advance(&server.id.host_name, CertificateStep::Account("key".into())).await;
    for (directory, expected) in [(CA, Some("key")), ("https://other.invalid/directory", None)] {
        let id = CertificateId { directory: directory.into(), host_name: WIKI.into() };
        let wiki = Acme { id, ..server.clone() };
        share_account(&wiki).await;
        assert_eq!(wiki.record().account_key.as_deref(), expected);
    }
}
