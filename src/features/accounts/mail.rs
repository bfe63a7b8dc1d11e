//! Sends email through SMTP.

use lettre::message::header::ContentType;
use lettre::{Address, AsyncSmtpTransport, AsyncTransport, Message, Tokio1Executor};
use quorumscale_limits::workers::Workers;
use quorumscale_util::sensitive::Sensitive;
use std::time::Duration;

/// Short enough for the console to still get its response.
const TIMEOUT: Duration = Duration::from_secs(6);

static CONNECTIONS: Workers = Workers::new("emails", 8, 256);

/// The `smtp` settings.
pub struct Mailer {
    pub host: String,
    pub port: Option<u16>,
    pub security: Security,
    pub username: String,
    pub password: Sensitive<String>,
    pub from: String,
}

pub enum Security {
    StartTls,
    Tls,
    None,
}

#[derive(Debug, thiserror::Error)]
#[error("cannot send email through {host}: {reason}. Check the smtp settings")]
pub struct MailError {
    host: String,
    reason: String,
}

pub fn is_address(text: &str) -> bool {
    text.parse::<Address>().is_ok()
}

impl Mailer {
    pub async fn send(&self, to: &str, subject: &str, text: &str) -> Result<(), MailError> {
        let sent = tokio::time::timeout(TIMEOUT, self.try_send(to, subject, text)).await;
        let sent = sent.unwrap_or_else(|_| Err("timed out".into()));
        sent.map_err(|reason| MailError { host: self.host.clone(), reason: reason.to_string() })
    }

    async fn try_send(
        &self,
        to: &str,
        subject: &str,
        text: &str,
    ) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        type Transport = AsyncSmtpTransport<Tokio1Executor>;
        let _permit = CONNECTIONS.enter().await?;
        let mut transport = match self.security {
            Security::StartTls => Transport::starttls_relay(&self.host)?,
            Security::Tls => Transport::relay(&self.host)?,
            Security::None => Transport::builder_dangerous(&self.host),
        };
        if let Some(port) = self.port {
            transport = transport.port(port);
        }
        if !self.username.is_empty() {
            transport = transport.credentials((self.username.as_str(), self.password.as_str()).into());
        }
        let message = Message::builder().from(self.from.parse()?).to(to.parse()?).subject(subject).message_id(None);
        let message = message.header(ContentType::TEXT_PLAIN).body(text.to_owned())?;
        transport.build::<Tokio1Executor>().send(message).await?;
        Ok(())
    }
}
