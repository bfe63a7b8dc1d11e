//! The cluster's ACME certificates.

use super::*;

fn id(directory: &str, host_name: &str) -> CertificateId {
    CertificateId { directory: format!("https://{directory}"), host_name: host_name.into() }
}

fn order(url: &str) -> CertificateOrder {
    let challenge = Some(CertificateChallenge { token: "t".into(), answer: "t.k".into() });
    CertificateOrder { url: url.into(), key: "sealed".into(), challenge }
}

impl World {
    fn certificate(&self, id: &CertificateId) -> Certificate {
        self.state.certificate(id).map(|known| Certificate::clone(known)).unwrap_or_default()
    }

    #[track_caller]
    fn advance(&mut self, id: &CertificateId, step: CertificateStep) {
        self.ok(Command::AdvanceCertificate { id: id.clone(), step });
    }

    fn issue(&mut self, id: &CertificateId, seconds: u64) -> IssuedCertificate {
        let (not_after, renew_at) =
            (self.now + Duration::from_secs(seconds), self.now + Duration::from_secs(seconds / 2));
        let issued = IssuedCertificate { chain: "chain".into(), key: "sealed".into(), not_after, renew_at };
        self.advance(id, CertificateStep::Issued(issued.clone()));
        issued
    }
}

#[test]
fn order_persists_until_issued() {
    let (mut world, id) = (World::new(), id("ca", "vpn.example.com"));
    world.advance(&id, CertificateStep::Account("key".into()));
    world.advance(&id, CertificateStep::Account("a former leader's".into()));
    world.advance(&id, CertificateStep::Ordered(order("1")));
    let known = world.certificate(&id);
    assert_eq!((known.account_key.as_deref(), known.order), (Some("key"), Some(order("1"))));

    let next = world.now + Duration::from_secs(60);
    let failed = |ends_order| CertificateStep::Failed { reason: "no".into(), next, ends_order };
    world.advance(&id, failed(false));
    assert_eq!(world.certificate(&id).order, Some(order("1")), "a temporary failure should keep the order");
    world.advance(&id, failed(true));
    let known = world.certificate(&id);
    assert_eq!(known.order, None);
    assert_eq!(known.trouble, Some(CertificateFailure { failures: 2, reason: "no".into(), next }));
    world.advance(&id, CertificateStep::TryNow);
    assert_eq!(world.certificate(&id).trouble.expect("the failure should be recorded").next, world.now);

    let issued = world.issue(&id, 100);
    let expected = Certificate { account_key: Some("key".into()), issued: Some(issued), order: None, trouble: None };
    assert_eq!(world.certificate(&id), expected);
}

#[test]
fn issuance_prunes_unusable_certificates() {
    let mut world = World::new();
    let (used, ended, failed, new) = (id("a", "one"), id("a", "two"), id("b", "one"), id("c", "one"));
    world.issue(&used, 1000);
    world.issue(&ended, 10);
    let next = world.now;
    world.advance(&failed, CertificateStep::Failed { reason: "no".into(), next, ends_order: true });
    world.wait(10);
    world.issue(&new, 1000);
    assert_eq!(world.state.certificates().map(|(id, _)| id.clone()).collect::<Vec<_>>(), [used, new]);
}
