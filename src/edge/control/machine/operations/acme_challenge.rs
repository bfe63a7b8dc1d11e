//! Publishes a node's response to an ACME DNS challenge.

use crate::machine::ClientMachine;
use crate::machine::lookup_limiter::{LookupLimiter, RetryLater};
use crate::machine::node_lookup::{find, now};
use crate::machine::publish_command::{PublishError, publish};
use crate::machine::publish_limiter::{PublishBusy, PublishLimiter, PublishPermit};
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_dns::Certificates;
use quorumscale_dns::provider::{DnsProvider, ProviderError};
use quorumscale_dns::update::UpdateError;
use quorumscale_state::{
    AcmeDigest, AcmeDigestError, CertificateDenied, Command, DnsName, Node, NodeId, ServiceEdit, ServiceName,
    State as View,
};
use quorumscale_tailcfg::NodeKey;
use quorumscale_util::boxed;
use quorumscale_util::live::Live;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

/// How long a response is published. CAs validate within minutes.
const LIFETIME: Duration = Duration::from_secs(60 * 60);
/// How long to wait for the record to reach all replicas, because a CA may query any of them immediately. A replica
/// that takes longer is probably down and cannot respond to the CA either.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(3);
/// How often a service's responses are sent to an external name server while other hosts keep adding to them.
const MAX_UPDATES: usize = 5;
/// The label prepended to a name for its challenge records.
const CHALLENGE_PREFIX: &str = "_acme-challenge.";

/// Publishes ACME challenges.
pub struct Publisher {
    pub cluster: Cluster,
    pub policies: Arc<quorumscale_policy::CompiledPolicies>,
    pub lookups: LookupLimiter,
    pub certificates: Live<Certificates>,
    /// Takes precedence over `certificates`.
    pub provider: Live<Option<DnsProvider>>,
    /// The names that the state cannot protect, because they come from a configuration file or from another tailnet.
    pub server_names: Live<Vec<DnsName>>,
    pub limiter: PublishLimiter,
}

/// The fields of `tailcfg.SetDNSRequest` that this server uses.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct SetDnsRequest {
    node_key: NodeKey,
    #[serde(default)]
    name: String,
    #[serde(default, rename = "Type")]
    kind: String,
    #[serde(default)]
    value: String,
}

/// A challenge record that a node may publish.
#[derive(Clone)]
struct ChallengeRecord {
    /// The canonical name of the record.
    name: String,
    node: NodeId,
    /// The service that the certificate is for, or `None` if it is for the node itself.
    service: Option<ServiceName>,
}

/// A record was not published.
#[derive(Debug, thiserror::Error)]
pub enum SetDnsError {
    /// The node key is unknown or belongs to another machine.
    #[error("node not found")]
    NodeNotFound,
    #[error(transparent)]
    Denied(#[from] CertificateDenied),
    #[error("the control server uses this name or one below it: rename the node or the service to get a certificate")]
    ServerName,
    #[error(transparent)]
    Busy(#[from] PublishBusy),
    #[error("the server is stopping: try again")]
    Interrupted,
    #[error("dns.challenge.provider was changed during the request: try again")]
    ProviderChanged,
    /// The record has the wrong name or type. Contains the node's own challenge name.
    #[error("this node may only set TXT records for {0} and for the services that it hosts")]
    ForbiddenRecord(String),
    #[error(transparent)]
    Value(#[from] AcmeDigestError),
    #[error(transparent)]
    RateLimited(#[from] RetryLater),
    #[error(transparent)]
    Publish(#[from] PublishError),
    #[error(transparent)]
    Update(#[from] UpdateError),
    #[error(transparent)]
    Provider(#[from] ProviderError),
    #[error(transparent)]
    Write(#[from] WriteError),
}

impl Publisher {
    pub async fn publish(self: Arc<Self>, peer: &ClientMachine, request: SetDnsRequest) -> Result<(), SetDnsError> {
        self.lookups.record(peer)?;
        let is_allowed = |view: &View, node: &Node| request.check(view, node, peer).is_ok();
        let (view, node) = find(&self.cluster, &request.node_key, is_allowed).await.map_err(WriteError::from)?;
        let node = node.ok_or(SetDnsError::NodeNotFound)?;
        request.check(&view, &node, peer)?;
        let digest: AcmeDigest = request.value.parse()?;
        let permit = self.limiter.acquire(node.id).await?;

        // The node may have lost its access or its name while the request waited.
        let view = self.cluster.view();
        let record = request.check(&view, view.node(node.id).ok_or(SetDnsError::NodeNotFound)?, peer)?;
        self.check_name(record.name.strip_prefix(CHALLENGE_PREFIX).unwrap_or(&record.name))?;
        // The task keeps the permit even if the client cancels its request, because the program keeps running.
        let task = boxed::spawn(self.clone().write(record.clone(), digest, permit));
        task.await.map_err(|_| SetDnsError::Interrupted)??;
        match (self.provider.get(), self.certificates.get()) {
            (Some(provider), _) => provider.wait_for(&record.name, &request.value).await?,
            (None, Certificates::Provider) => {}
            (None, Certificates::Command(_, propagation)) => {
                let remedy = "check dns.challenge_command and the zone's transfers";
                let visible = propagation.wait_through_aliases(&record.name, &request.value, remedy).await;
                visible.map_err(ProviderError::from)?
            }
            (None, Certificates::Update(server)) => {
                server.wait_for(&record.name, &request.value).await.map_err(ProviderError::from)?
            }
            (None, Certificates::NameServer | Certificates::Nowhere) => {
                self.cluster.applied_everywhere(PROPAGATION_TIMEOUT).await
            }
        }
        tracing::info!(node = %node.id, name = record.name, "published ACME challenge response");
        Ok(())
    }

    /// Refuses a name if its certificate or a wildcard could cover one of the server's names.
    pub fn check_name(&self, name: &str) -> Result<(), SetDnsError> {
        let name = name.to_ascii_lowercase();
        match self.server_names.get().iter().any(|host| host.within(&name).is_some()) {
            true => Err(SetDnsError::ServerName),
            false => Ok(()),
        }
    }

    /// Stores the response, and sends all responses for the name to the external name server if there is one.
    async fn write(
        self: Arc<Self>,
        record: ChallengeRecord,
        digest: AcmeDigest,
        _permit: PublishPermit,
    ) -> Result<(), SetDnsError> {
        self.cluster.write(record.command(digest)).await?;
        let mut values = record.values(&self.cluster.view());
        for _ in 0..MAX_UPDATES {
            match (self.provider.get(), self.certificates.get()) {
                (Some(provider), _) => provider.replace(&record.name, "TXT", &values).await?,
                (None, Certificates::Command(program, _)) => publish(&program, &record.name, values.clone()).await?,
                (None, Certificates::Update(server)) => server.replace_texts(&record.name, &values).await?,
                (None, Certificates::Provider) => return Err(SetDnsError::ProviderChanged),
                (None, Certificates::NameServer | Certificates::Nowhere) => break,
            }
            if record.service.is_none() {
                break;
            }
            // An update replaces all values, so it may have overwritten one that another host added in the meantime.
            let latest = record.values(&*self.cluster.linearizable().await.map_err(WriteError::from)?);
            if latest == values {
                break;
            }
            values = latest;
        }
        Ok(())
    }
}

impl ChallengeRecord {
    fn command(&self, digest: AcmeDigest) -> Command {
        let (node, lifetime) = (self.node, LIFETIME);
        match self.service.clone() {
            Some(name) => {
                Command::EditServices { edit: ServiceEdit::PutAcmeChallenge { name, node, digest, lifetime } }
            }
            None => Command::PutAcmeChallenge { node, digest, lifetime },
        }
    }

    /// Returns all current responses for this name.
    fn values(&self, view: &View) -> Vec<String> {
        let challenges = match &self.service {
            Some(service) => view.service_acme_challenges(service, now(view)),
            None => view.acme_challenges(self.node).iter().collect(),
        };
        challenges.iter().map(|challenge| challenge.digest.to_string()).collect()
    }
}

impl SetDnsRequest {
    /// Checks that the machine may publish this record for the node, or for a service that the node hosts.
    fn check(&self, view: &View, node: &Node, peer: &ClientMachine) -> Result<ChallengeRecord, SetDnsError> {
        if node.machine_key != peer.machine_key {
            return Err(SetDnsError::NodeNotFound);
        }
        let name = self.name.trim_end_matches('.').to_ascii_lowercase();
        let domain = name.strip_prefix(CHALLENGE_PREFIX).filter(|_| self.kind.eq_ignore_ascii_case("TXT"));
        let is_requested = |own: Option<String>| own.zip(domain).is_some_and(|(a, b)| a.eq_ignore_ascii_case(b));
        // Other services are treated like unknown names, so that the response does not reveal them.
        let service =
            view.services_hosted_by(node.id).find(|hosted| is_requested(view.service_domain_name(&hosted.name)));
        let (domain, service) = match service {
            Some(service) => {
                view.check_service_certificate_access(service, node, now(view))?;
                (view.service_domain_name(&service.name), Some(service.name.clone()))
            }
            None => {
                view.check_certificate_access(node, now(view))?;
                (view.domain_name(node), None)
            }
        };
        let allowed = domain.as_ref().map(|domain| format!("{CHALLENGE_PREFIX}{domain}")).unwrap_or_default();
        match is_requested(domain) {
            true => Ok(ChallengeRecord { name: allowed, node: node.id, service }),
            false => Err(SetDnsError::ForbiddenRecord(allowed)),
        }
    }
}
