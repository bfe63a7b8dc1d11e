//! Sends email through SMTP.

mod oauth;
mod transport;

use lettre::message::Mailbox;
use lettre::message::header::ContentType;
use lettre::transport::smtp::authentication::Mechanism;
use lettre::transport::smtp::client::AsyncSmtpConnection as Session;
use lettre::transport::smtp::commands::Starttls;
use lettre::transport::smtp::extension::ClientId;
use lettre::{Address, Message};
pub use oauth::OauthClient;
use quorumscale_limits::workers::Workers;
use quorumscale_util::outbound::Outbound;
use quorumscale_util::outbound::failures::{Attempt, Protocol};
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::time::Time;
use std::time::Duration;
use tokio::time::timeout;
use transport::Transport;

/// Microsoft 365 allows three connections. The default tailnet's queue uses one, and hosted tailnets share two.
static CONNECTIONS: Workers = Workers::new("emails", 2, 256);
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_REASON: usize = 300;
/// The refusals of Gmail and Microsoft 365 for a sender that has reached its daily limit, or may not use its address.
const SENDER_FAULTS: [&str; 4] = ["5.4.5 ", "QuotaExceeded", "SendAsDenied", "5.7.60 "];

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The `smtp` settings.
pub struct Mailer {
    pub host: String,
    pub port: Option<u16>,
    pub security: Security,
    pub username: String,
    pub password: Sensitive<String>,
    pub oauth: Option<OauthClient>,
    pub from: String,
    pub server_url: String,
}

pub enum Security {
    StartTls,
    Tls,
    None,
}

pub struct Letter<'a> {
    /// Stays the same in a retry, so that mailboxes can drop a duplicate.
    pub id: &'a str,
    pub to: &'a str,
    pub subject: &'a str,
    pub text: &'a str,
}

#[derive(Debug, thiserror::Error)]
#[error("cannot send email through {host}: {reason}. Check the {}smtp settings", if *.is_final { "address and the " } else { "" })]
pub struct MailError {
    host: String,
    reason: String,
    /// Whether the server has refused the message itself, so that a retry would not help.
    pub is_final: bool,
}

pub fn is_address(text: &str) -> bool {
    text.parse::<Address>().is_ok()
}

impl Mailer {
    pub async fn send(&self, letter: Letter<'_>, time_limit: Duration) -> Result<(), MailError> {
        let failed = |reason: &dyn std::fmt::Display, is_final| {
            let reason = reason.to_string().replace(char::is_control, " ").chars().take(MAX_REASON).collect();
            MailError { host: self.host.clone(), reason, is_final }
        };
        let from = mailbox(&self.from).ok_or_else(|| failed(&"smtp.from is not an email address", false))?;
        let (name, message) = (self.own_name(&from), compose(from, letter).map_err(|error| failed(&error, true))?);
        let exchange = async {
            let permit = CONNECTIONS.enter().await.map_err(|error| failed(&error, false))?;
            let (mut session, attempt) = self.connect(&name).await.map_err(|error| failed(&error, false))?;
            if let Err(error) = self.log_in(&mut session).await {
                attempt.finish();
                return Err(failed(&error, false));
            }
            let sent = session.send(message.envelope(), &message.formatted()).await;
            attempt.finish();
            sent.map(|_| (permit, session)).map_err(|error| failed(&error, is_final(&error)))
        };
        let (_permit, mut session) = timeout(time_limit, exchange).await.map_err(|_| failed(&"timed out", false))??;
        _ = timeout(QUIT_TIMEOUT, session.quit()).await;
        Ok(())
    }

    /// Returns the name for the greeting. Relays reject addresses and unqualified names.
    fn own_name(&self, from: &Mailbox) -> ClientId {
        let url: http::Uri = self.server_url.parse().unwrap_or_default();
        let name = url.host().filter(|host| host.contains('.') && host.ends_with(char::is_alphabetic));
        ClientId::Domain(name.unwrap_or(from.email.domain()).into())
    }

    async fn connect(&self, name: &ClientId) -> Result<(Session, Attempt), Failure> {
        let outbound = Outbound::for_operators();
        let (default_port, protocol) = match self.security {
            Security::None => (25, Protocol::Smtp),
            Security::Tls => (465, Protocol::SmtpTls),
            Security::StartTls => (587, Protocol::SmtpStartTls),
        };
        let (stream, attempt) = outbound.open(&self.host, self.port.unwrap_or(default_port), protocol).await?;
        let stream = Box::new(stream);
        let transport = match self.security {
            Security::None => Transport::new(stream),
            Security::Tls => Transport::new(outbound.start_tls(&self.host, stream).await?),
            Security::StartTls => {
                let plain = Transport::new(stream);
                let mut session = Session::connect_with_transport(plain.clone(), name).await?;
                if !session.can_starttls() {
                    return Err("the server does not offer STARTTLS".into());
                }
                session.command(Starttls).await?;
                plain.upgrade(&self.host).await?
            }
        };
        Ok((Session::connect_with_transport(transport, name).await?, attempt))
    }

    async fn log_in(&self, session: &mut Session) -> Result<(), Failure> {
        let (mechanisms, secret): (&[_], _) = match &self.oauth {
            Some(client) => (&[Mechanism::Xoauth2], client.token().await?),
            None if self.username.is_empty() => return Ok(()),
            None => (&[Mechanism::Plain, Mechanism::Login], self.password.clone()),
        };
        session.auth(mechanisms, &(self.username.as_str(), secret.as_str()).into()).await?;
        Ok(())
    }
}

/// Parses a sender, whose name may have punctuation without quotes.
fn mailbox(text: &str) -> Option<Mailbox> {
    text.parse().ok().or_else(|| {
        let (name, address) = text.strip_suffix('>')?.rsplit_once('<').filter(|_| !text.contains(char::is_control))?;
        Some(Mailbox::new(Some(name.trim().into()), address.parse().ok()?))
    })
}

/// Returns false for refusals that end with time or with other settings. 530 asks for a login or for TLS.
fn is_final(error: &lettre::transport::smtp::Error) -> bool {
    error.is_client()
        || error.is_permanent()
            && error.status().map(u16::from) != Some(530)
            && !SENDER_FAULTS.iter().any(|text| error.to_string().contains(text))
}

fn compose(from: Mailbox, Letter { id, to, subject, text }: Letter) -> Result<Message, Failure> {
    let message = Message::builder().message_id(Some(format!("<{id}@{}>", from.email.domain())));
    let message = message
        .date(std::time::UNIX_EPOCH + Time::cluster_now().since(Time(0)))
        .from(from)
        .to(to.parse()?)
        .subject(subject);
    Ok(message.header(ContentType::TEXT_PLAIN).body(text.to_owned())?)
}

#[cfg(test)]
mod tests {
    #[test]
    fn sender_name_needs_no_quotes() {
        assert_eq!(super::mailbox("Acme, Inc. <vpn@example.com>").unwrap().name.as_deref(), Some("Acme, Inc."));
        assert!(super::mailbox("Acme <@>").is_none());
    }
}
