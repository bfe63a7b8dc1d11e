//! Calls other pods, whichever replica IDs they have.

use super::PeerAddress;
use super::size::MAX_REPLICAS;
use super::survey::Survey;
use crate::keys::secret::Secrets;
use crate::peer::{ANY_REPLICA, PeerTls, TlsError, connect_once, is_other_secret};
use crate::wire::{self, PodsClient, grpc};
use futures::future::join_all;
use quorumscale_state::ReplicaId;
use std::time::Duration;
use tonic::transport::Channel;
use tonic::{Response, Status};

/// The timeout for a call that a pod answers from memory.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for a claim, which involves a few writes.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(20);

/// Why a call failed.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    #[error("{address} is unreachable ({reason})")]
    Unreachable { address: String, reason: String },
    #[error("{0} has a different cluster secret")]
    OtherSecret(String),
    /// A host name can resolve to an IP address that another pod has taken over.
    #[error("{address} currently leads to pod {found}")]
    OtherPod { address: String, found: u64 },
    #[error("{}", .0.message())]
    Failed(Box<Status>),
}

/// A client for all pods. Each call opens its own connection, so it reaches the process that has the address now.
pub struct PodClient {
    addresses: PeerAddress,
    /// One certificate for each secret, because a pod may accept only one of them during a rotation.
    certificates: Vec<PeerTls>,
}

impl PodClient {
    pub fn new(addresses: &PeerAddress, secrets: &Secrets) -> Result<Self, TlsError> {
        let certificate = |(slot, _)| PeerTls::new(secrets, ANY_REPLICA).inspect(|tls| tls.present(slot));
        Ok(Self {
            addresses: addresses.clone(),
            certificates: secrets.all().map(certificate).collect::<Result<_, _>>()?,
        })
    }

    /// Asks every other pod to describe itself. `own` describes the calling pod.
    pub async fn survey(&self, own: wire::Pod) -> Survey {
        let mut survey = Survey::default();
        let size = own.replicas;
        survey.pods.insert(own.ordinal, Ok(own));
        self.complete(survey, size, None).await
    }

    /// Announces a number of replicas to every pod, or withdraws the announcement with 0. Contacts at least the first
    /// `size` pods.
    pub async fn announce(&self, size: u64, replicas: u64) -> Survey {
        self.complete(Survey::default(), size, Some(replicas)).await
    }

    /// Calls the first `size` pods, and any others that the responses mention.
    async fn complete(&self, mut survey: Survey, size: u64, announcement: Option<u64>) -> Survey {
        loop {
            let extent = size.max(survey.extent()).min(MAX_REPLICAS);
            let missing: Vec<u64> = (0..extent).filter(|ordinal| !survey.pods.contains_key(ordinal)).collect();
            if missing.is_empty() {
                return survey;
            }
            let calls: Vec<_> = missing.iter().map(|ordinal| self.describe(*ordinal, announcement)).collect();
            survey.pods.extend(missing.into_iter().zip(join_all(calls).await));
        }
    }

    async fn describe(&self, ordinal: u64, announcement: Option<u64>) -> Result<wire::Pod, CallError> {
        let request = move |mut client: PodsClient<Channel>| async move {
            match announcement {
                Some(replicas) => client.resize(wire::ResizeRequest { replicas }).await,
                None => client.describe(wire::DescribePodRequest {}).await,
            }
        };
        let pod = self.call(ordinal, CALL_TIMEOUT, request).await?;
        match pod.ordinal == ordinal {
            true => Ok(pod),
            false => Err(CallError::OtherPod { address: self.addresses.of(ordinal), found: pod.ordinal }),
        }
    }

    /// Claims an ID from the leader's pod. The caller may use the ID only if this succeeds.
    pub async fn claim(&self, leader: u64, replica: ReplicaId) -> Result<(), CallError> {
        let request = move |mut client: PodsClient<Channel>| async move {
            client.claim(wire::ClaimRequest { replica: replica.0 }).await
        };
        self.call(leader, CLAIM_TIMEOUT, request).await.map(drop)
    }

    async fn call<T, F: Future<Output = Result<Response<T>, Status>>>(
        &self,
        ordinal: u64,
        time_limit: Duration,
        request: impl Fn(PodsClient<Channel>) -> F,
    ) -> Result<T, CallError> {
        let address = self.addresses.of(ordinal);
        let unreachable = |reason: String| CallError::Unreachable { address: address.clone(), reason };
        let mut error = CallError::OtherSecret(address.clone());
        for tls in &self.certificates {
            let channel = match connect_once(tls, &address).await {
                Ok(channel) => channel,
                Err(cause) if is_other_secret(&cause) => return Err(CallError::OtherSecret(address.clone())),
                Err(cause) => {
                    error = unreachable(cause.to_string());
                    continue;
                }
            };
            error = match tokio::time::timeout(time_limit, request(PodsClient(grpc::Client::new(channel)))).await {
                Ok(Ok(response)) => return Ok(response.into_inner()),
                // A status that the pod sent has no source. A rejected certificate shows up as a broken connection.
                Ok(Err(status)) if std::error::Error::source(&status).is_none() => {
                    return Err(CallError::Failed(Box::new(status)));
                }
                Ok(Err(status)) => unreachable(status.message().into()),
                Err(_) => return Err(unreachable(format!("no response within {time_limit:?}"))),
            };
        }
        Err(error)
    }
}
