//! Tests members and applicants in one process, with real sockets and TLS.

use super::message::{Application, JoinResponse};
use super::reception::proof;
use super::rejection::Rejection;
use super::*;
use crate::tests::{TestReplicas, create, eventually};
use crate::{ClusterStatus, MembershipError, WriteContext};
use quorumscale_state::{COMMAND_FORMAT, ReplicaId, Time};
use quorumscale_util::sensitive::Sensitive;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

impl TestReplicas {
    async fn invite(&self, id: u64) -> Token {
        let issued = self.at(id).invite(WriteContext::default(), InvitationRequest::default()).await;
        // Uses the printed form of the token, which an administrator would copy.
        issued.unwrap().token.to_string().parse().unwrap()
    }

    /// Returns an applicant at the address of replica `id`.
    async fn applicant(&self, token: &Token, id: u64) -> Applicant {
        let address = self.address(id);
        Applicant::new(token.clone(), address.parse().unwrap(), address).await.unwrap()
    }

    /// Joins the cluster and starts the new replica.
    async fn join(&mut self, token: &Token, id: u64) -> Welcome {
        let mut applicant = self.applicant(token, id).await;
        assert_eq!(applicant.look().await.unwrap(), Vec::<String>::new());
        let welcome = applicant.accept().await.unwrap();
        assert_eq!(welcome.replica, id);
        assert_eq!(*welcome.secret, std::fs::read_to_string(self.secret_path()).unwrap().trim_end());
        self.start_all(&[id]).await;
        welcome
    }

    /// Returns the members, and whether each is a voter.
    fn voters(&self, by: u64) -> BTreeMap<u64, bool> {
        self.replica(by).node.members().into_iter().map(|(id, (_, votes))| (id.0, votes)).collect()
    }

    /// Returns replica 1's response to an application that `change` has modified.
    async fn response(
        &self,
        token: &Token,
        id: u64,
        change: impl FnOnce(&mut Application),
    ) -> Result<JoinResponse, Rejection> {
        let mut application = Application {
            invitation: token.invitation(),
            key: token.secret(),
            applicant: Sensitive::new("number".into()),
            address: self.address(id),
            time_ms: Time::now().0,
            release: "0.0.9".into(),
            command_format: COMMAND_FORMAT,
            accept: false,
        };
        change(&mut application);
        let from: SocketAddr = "192.0.2.9:50000".parse().unwrap();
        self.replica(1).reception.consider(&application, from).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn new_replicas_join_live_and_become_voters() {
    let mut replicas = TestReplicas::new(3, 1);
    replicas.start_all(&[1]).await;
    create(replicas.at(1), "alice").await;
    replicas.at(1).share_configuration(Sensitive::new("dns: {}".into()));
    let token = replicas.invite(1).await;
    let welcome = replicas.join(&token, 2).await;
    assert_eq!((welcome.configuration.as_str(), welcome.from), ("dns: {}", replicas.address(1)));
    eventually("replica 2 is a voter", || replicas.voters(1) == BTreeMap::from([(1, true), (2, true)])).await;

    // Any member can admit the next applicant, and the token lists all members.
    let token = replicas.invite(2).await;
    assert_eq!(token.members.len(), 2);
    replicas.join(&token, 3).await;
    eventually("replica 3 is a voter", || replicas.voters(2) == BTreeMap::from([(1, true), (2, true), (3, true)]))
        .await;
    assert!(replicas.at(3).linearizable().await.unwrap().user_by_name("alice").is_some());
    let is_settled = || replicas.at(1).view().invitations().all(|i| i.admission.as_ref().is_some_and(|a| a.settled));
    eventually("all invitations are settled", is_settled).await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn retry_clears_the_warning_about_an_interrupted_join() {
    let mut replicas = TestReplicas::new(3, 1);
    replicas.start_all(&[1]).await;
    replicas.applicant(&replicas.invite(1).await, 2).await.accept().await.unwrap();
    let warns = |status: &ClusterStatus| status.warnings.iter().any(|text| text.contains("has not been added yet"));
    replicas.status_when(1, warns).await;
    replicas.addresses[2] = replicas.address(2);
    let token = replicas.invite(1).await;
    replicas.join(&token, 3).await;
    replicas.status_when(1, |status| status.members.len() == 2 && !warns(status)).await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replaces_dead_replica_at_same_address() {
    let mut replicas = TestReplicas::new(4, 3);
    replicas.start_all(&[1, 2, 3]).await;
    replicas.leader_of(&[1, 2, 3]).await;
    replicas.stop(3).await;
    let is_noticed = |status: &ClusterStatus| status.members.iter().any(|m| m.id == 3 && !m.healthy);
    replicas.status_when(1, is_noticed).await;
    // The fourth replica is installed at the address of the third.
    replicas.addresses[3] = replicas.address(3);
    let token = replicas.invite(1).await;
    let invitation = replicas.at(1).view().invitation(&token.invitation()).cloned().unwrap();
    assert_eq!(invitation.replaces, Some(ReplicaId(3)));
    replicas.join(&token, 4).await;
    eventually("replica 4 has replaced replica 3", || {
        replicas.voters(1) == BTreeMap::from([(1, true), (2, true), (4, true)])
    })
    .await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejection_gives_reason_and_keeps_token() {
    let mut replicas = TestReplicas::new(3, 1);
    replicas.start_all(&[1]).await;
    let token = replicas.invite(1).await;
    let refused =
        async |change: fn(&mut Application)| replicas.response(&token, 2, change).await.unwrap_err().to_string();

    let unreachable_error = refused(|_| ()).await;
    assert!(
        unreachable_error.contains("cannot reach this server") && unreachable_error.contains("/tcp"),
        "{unreachable_error}"
    );
    let late = refused(|application| application.time_ms -= 60_000).await;
    assert!(late.contains("clock is") && late.contains("behind the cluster's"), "{late}");
    let early = refused(|application| application.time_ms += 60_000).await;
    assert!(early.contains("ahead of the cluster's") && early.contains("timedatectl"), "{early}");
    let old = refused(|application| application.command_format = 1).await;
    assert!(old.contains("runs release 0.0.9") && old.contains(env!("CARGO_PKG_VERSION")), "{old}");
    let unknown = refused(|application| application.key = Sensitive::new("guessed".into())).await;
    assert!(unknown.contains("no such invitation") && unknown.contains("cluster invite"), "{unknown}");

    // A different applicant is listening at the advertised address.
    let other = replicas.applicant(&token, 2).await;
    let wrong = refused(|_| ()).await;
    assert!(wrong.contains("reached a different server") && wrong.contains("--address"), "{wrong}");
    other.withdraw().await;

    let invitation = replicas.at(1).view().invitation(&token.invitation()).cloned().unwrap();
    assert_eq!(invitation.admission, None, "the invitation is still unused");
    replicas.join(&token, 2).await;
    let spent = replicas.response(&token, 3, |_| ()).await.unwrap_err().to_string();
    assert!(spent.contains("was already used by replica 2"), "{spent}");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn secret_is_not_resent_after_removal() {
    let mut replicas = TestReplicas::new(2, 1);
    replicas.start_all(&[1]).await;
    let token = replicas.invite(1).await;
    let listener = tokio::net::TcpListener::bind(replicas.address(2)).await.unwrap();
    let machine = tokio::spawn(async move {
        let proof = proof(&Sensitive::new("number".into()));
        while let Ok((mut stream, _)) = listener.accept().await {
            let _ = tokio::io::AsyncWriteExt::write_all(&mut stream, proof.as_bytes()).await;
        }
    });
    let accept = |application: &mut Application| application.accept = true;
    for _ in 0..2 {
        let response = replicas.response(&token, 2, accept).await;
        assert!(matches!(response, Ok(JoinResponse::Welcome(_))), "a lost response can be requested again");
    }
    machine.abort();
    assert!(machine.await.unwrap_err().is_cancelled());
    replicas.start_all(&[2]).await;
    let is_settled = || replicas.at(1).view().invitations().all(|i| i.admission.as_ref().is_some_and(|a| a.settled));
    eventually("replica 2 has joined", is_settled).await;
    replicas.at(1).remove(ReplicaId(2)).await.unwrap();
    let refused = replicas.response(&token, 2, accept).await.unwrap_err().to_string();
    assert!(refused.contains("was already used by replica 2"), "{refused}");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invitation_expires_after_an_hour() {
    let mut replicas = TestReplicas::new(2, 1);
    replicas.start_all(&[1]).await;
    let token = replicas.invite(1).await;
    replicas.set_clock(1, Time::now() + Duration::from_secs(3599));
    let unreachable_error =
        replicas.response(&token, 2, |application| application.time_ms += 3_599_000).await.unwrap_err().to_string();
    assert!(unreachable_error.contains("cannot reach"), "{unreachable_error}");
    replicas.set_clock(1, Time::now() + Duration::from_secs(3601));
    let late = replicas.response(&token, 2, |_| ()).await.unwrap_err().to_string();
    assert!(late.contains("this invitation expired at"), "{late}");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn applicant_explains_unreachable_members() {
    let mut replicas = TestReplicas::new(3, 1);
    let closed = Token { members: vec![replicas.address(1)], pin: [7; 32], id: [0; 4], key: Sensitive::new([0; 16]) };
    let error_message = async |replicas: &TestReplicas, token: &Token| {
        let mut applicant = replicas.applicant(token, 2).await;
        let error_message = applicant.look().await.unwrap_err().to_string();
        applicant.withdraw().await;
        error_message
    };
    // Nothing listens on this port, and no other process can claim it.
    let refused = error_message(&replicas, &closed).await;
    assert!(refused.contains(&format!("{} refuses connections", replicas.address(1))), "{refused}");

    replicas.start_all(&[1]).await;
    let no_invitation = error_message(&replicas, &closed).await;
    assert!(
        no_invitation.contains("has no open invitation") && no_invitation.contains("cluster invite"),
        "{no_invitation}"
    );
    let token = replicas.invite(1).await;
    let other = error_message(&replicas, &Token { pin: [7; 32], ..token.clone() }).await;
    assert!(other.contains("does not match this token"), "{other}");

    let taken = replicas.applicant(&token, 2).await;
    let address = replicas.address(2);
    let again = Applicant::new(token, address.parse().unwrap(), address).await.err().map(|error| error.to_string());
    assert!(again.is_some_and(|error| error.contains("the port is in use")));
    taken.withdraw().await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invite_without_peer_port_gives_remedy() {
    let replicas = TestReplicas::new(1, 1);
    let options = crate::Options { listen_addr: None, peers: Vec::new(), ..replicas.options(1) };
    let cluster = replicas.try_start(options).await.unwrap();
    let refused = cluster.invite(WriteContext::default(), InvitationRequest::default()).await;
    let Err(MembershipError::Refused(error_message)) = refused else { panic!("{refused:?}") };
    assert!(
        error_message.contains("listen_addr: 0.0.0.0:7946") && error_message.contains("restart the replica"),
        "{error_message}"
    );
    cluster.shutdown().await;
}

#[test]
fn proof_does_not_reveal_applicant_number() {
    let number = Sensitive::new("0123456789abcdef".to_owned());
    assert!(!proof(&number).contains(&*number) && proof(&number).len() == 64);
}
