//! Sets TXT records on an external name server using dynamic updates (RFC 2136), signed with TSIG (RFC 8945).

use crate::propagation::{NotVisible, Propagation};
use hickory_proto::op::{Message, ResponseCode, UpdateMessage, update_message};
use hickory_proto::rr::rdata::TXT;
use hickory_proto::rr::rdata::tsig::TsigAlgorithm;
use hickory_proto::rr::{Name, RData, Record, RecordType, TSigner};
use quorumscale_state::Time;
use quorumscale_util::outbound::Outbound;
use quorumscale_util::outbound::failures::Protocol;
use quorumscale_util::sensitive::Sensitive;
use std::error::Error;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const TIMEOUT: Duration = Duration::from_secs(10);
/// The TTL of challenges. They must not be cached, because a wildcard certificate needs two in quick succession.
const TTL: u32 = 0;
/// The clock skew that a signature allows, in seconds, as recommended by RFC 8945.
const FUDGE: u16 = 300;

/// `dns.rfc2136`: the primary name server of the zone that contains the tailnet's domain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateServer {
    /// `HOST:PORT`.
    pub server: String,
    pub zone: String,
    pub key_name: String,
    pub algorithm: TsigAlgorithm,
    pub secret: Sensitive<Vec<u8>>,
    /// How long a change takes to reach the zone's secondary name servers.
    pub propagation_delay: Duration,
    pub propagation: Box<Propagation>,
}

/// An update failed or was not confirmed. The client displays the message.
#[derive(Debug, thiserror::Error)]
#[error("dns.rfc2136.server {server}: {reason}")]
pub struct UpdateError {
    server: String,
    reason: String,
}

impl UpdateServer {
    /// Replaces the TXT records of a name, or deletes them if `values` is empty.
    pub async fn replace_texts(&self, name: &str, values: &[String]) -> Result<(), UpdateError> {
        let reason = match tokio::time::timeout(TIMEOUT, self.update(name, values)).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no response within {} s; check that the port is open for TCP", TIMEOUT.as_secs()),
        };
        Err(UpdateError { server: self.server.clone(), reason })
    }

    /// Waits until a CA would find a TXT record. The delay is all there is to go by if no name server responds.
    pub async fn wait_for(&self, name: &str, value: &str) -> Result<(), NotVisible> {
        tokio::time::sleep(self.propagation_delay).await;
        self.propagation.wait_for(name, value, Duration::ZERO, None).await.map(drop)
    }

    async fn update(&self, name: &str, values: &[String]) -> Result<(), Box<dyn Error + Send + Sync>> {
        let absolute = |name: &str| Name::from_ascii(format!("{name}."));
        let (name, zone) = (absolute(name)?, absolute(&self.zone)?);
        if !zone.zone_of(&name) {
            return Err(format!("{name} is not in the zone {zone}; check dns.rfc2136.zone").into());
        }
        let mut request = update_message::delete_rrset(Record::update0(name.clone(), 0, RecordType::TXT), zone, false);
        for value in values {
            let text = TXT::try_new([value.as_bytes()].into_iter())?;
            request.add_update(Record::from_rdata(name.clone(), TTL, RData::TXT(text)));
        }
        let signer = TSigner::new(self.secret.to_vec(), self.algorithm.clone(), absolute(&self.key_name)?, FUDGE)?;
        let verifier = request.finalize(&signer, Time::cluster_now().since(Time(0)).as_secs())?;
        let request = request.to_vec()?;

        let (host, port) = self.server.rsplit_once(':').ok_or("the address has no port")?;
        let (host, port) = (host.trim_matches(['[', ']']), port.parse::<u16>()?);
        let (mut stream, attempt) = Outbound::for_operators().open(host, port, Protocol::Dns).await?;
        stream.write_all(&[&u16::try_from(request.len())?.to_be_bytes(), &request[..]].concat()).await?;
        let mut response = vec![0; stream.read_u16().await?.into()];
        stream.read_exact(&mut response).await?;
        attempt.finish();
        let message = Message::from_vec(&response)?;
        match message.metadata.response_code {
            ResponseCode::NoError => {
                verifier.ok_or("the update was not signed")?.verify(&response)?;
                Ok(())
            }
            code => {
                let detail = message.signature.and_then(|it| it.data.error).map(|it| format!(", TSIG error {it:?}"));
                let remedy = "check the zone, the key, the key's permissions and the system clock";
                Err(format!("{remedy} (update rejected with \"{code}\"{})", detail.unwrap_or_default()).into())
            }
        }
    }
}
