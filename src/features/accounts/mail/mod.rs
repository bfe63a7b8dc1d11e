//! Sends email through SMTP.

mod oauth;
mod transport;

use data_encoding::BASE64;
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
use quorumscale_util::reason;
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::time::Time;
use std::time::Duration;
use tokio::time::timeout;
use transport::Transport;

/// Microsoft 365 allows three connections. The default tailnet's queue uses one, and hosted tailnets share two.
static CONNECTIONS: Workers = Workers::new("emails", 2, 256);
/// Expects TLS from the first byte (RFC 8314), so waiting for a greeting there would time out.
const TLS_PORT: u16 = 465;
const NO_GREETING: &str = "timed out waiting for a greeting: if the port starts with TLS, set smtp.security to tls";
const NO_TLS: &str = "the port does not start with TLS: set smtp.security to starttls, and use a port other than 465";
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
/// The enhanced status codes for a recipient's address that does not exist (RFC 3463 and RFC 7505).
const BAD_RECIPIENT: [&str; 5] = ["5.1.1", "5.1.2", "5.1.3", "5.1.6", "5.1.10"];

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

#[derive(Clone, Copy)]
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
#[error("cannot send email through {host}: {reason}. Check the {}smtp settings", if *.fault == Fault::Server { "" } else { "address and the " })]
pub struct MailError {
    host: String,
    reason: String,
    pub fault: Fault,
}

/// The cause of a failure, as far as the protocol shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The connection or the login failed, as it would for any message.
    Server,
    /// The server refused the message. Servers use permanent codes for quotas and permissions too, so a retry may help.
    Unknown,
    /// The message can never be delivered.
    Message,
}

impl Mailer {
    pub async fn send(&self, letter: Letter<'_>, time_limit: Duration) -> Result<(), MailError> {
        let failed = |error: &dyn std::fmt::Display, fault| MailError {
            host: self.host.clone(),
            reason: reason::quote(error, &[]),
            fault,
        };
        let from = mailbox(&self.from)
            .map(with_ascii_domain)
            .ok_or_else(|| failed(&"smtp.from is not an email address", Fault::Server))?;
        let name = self.own_name(&from);
        let message = compose(from, letter).map_err(|error| failed(&error, Fault::Message))?;
        let mut awaits_greeting = false;
        let exchange = async {
            let permit = CONNECTIONS.enter().await.map_err(|error| failed(&error, Fault::Server))?;
            let (mut session, attempt) =
                self.connect(&name, &mut awaits_greeting).await.map_err(|error| failed(&error, Fault::Server))?;
            if let Err(error) = self.log_in(&mut session).await {
                attempt.finish();
                return Err(failed(&error, Fault::Server));
            }
            let sent = session.send(message.envelope(), &message.formatted()).await;
            attempt.finish();
            sent.map(|_| (permit, session)).map_err(|error| failed(&error, fault_of(&error)))
        };
        let sent = timeout(time_limit, exchange).await;
        let cause = if awaits_greeting { NO_GREETING } else { "timed out" };
        let (_permit, mut session) = sent.map_err(|_| failed(&cause, Fault::Server))??;
        _ = timeout(QUIT_TIMEOUT, session.quit()).await;
        Ok(())
    }

    /// Returns the name for the greeting. Relays reject addresses and unqualified names.
    fn own_name(&self, from: &Mailbox) -> ClientId {
        let url: http::Uri = self.server_url.parse().unwrap_or_default();
        let name = url.host().filter(|host| host.contains('.') && host.ends_with(char::is_alphabetic));
        ClientId::Domain(name.unwrap_or(from.email.domain()).into())
    }

    async fn connect(&self, name: &ClientId, awaits_greeting: &mut bool) -> Result<(Session, Attempt), Failure> {
        let outbound = Outbound::for_operators();
        let security = match (self.security, self.port) {
            (Security::StartTls, Some(TLS_PORT)) => Security::Tls,
            (security, _) => security,
        };
        let (default_port, protocol) = match security {
            Security::None => (25, Protocol::Smtp),
            Security::Tls => (TLS_PORT, Protocol::SmtpTls),
            Security::StartTls => (587, Protocol::SmtpStartTls),
        };
        let (stream, attempt) = outbound.open(&self.host, self.port.unwrap_or(default_port), protocol).await?;
        let stream = Box::new(stream);
        *awaits_greeting = !matches!(security, Security::Tls);
        let transport = match security {
            Security::None => Transport::new(stream),
            Security::Tls => match outbound.start_tls(&self.host, stream).await {
                Ok(stream) => Transport::new(stream),
                // rustls reports a plaintext greeting in this way.
                Err(error) if error.to_string().contains("InvalidContentType") => {
                    return Err(NO_TLS.into());
                }
                Err(error) => return Err(error.into()),
            },
            Security::StartTls => {
                let plain = Transport::new(stream);
                let mut session = Session::connect_with_transport(plain.clone(), name).await?;
                *awaits_greeting = false;
                if !session.can_starttls() {
                    return Err("the server does not offer STARTTLS".into());
                }
                session.command(Starttls).await?;
                plain.upgrade(&self.host).await?
            }
        };
        let session = Session::connect_with_transport(transport, name).await?;
        *awaits_greeting = false;
        Ok((session, attempt))
    }

    async fn log_in(&self, session: &mut Session) -> Result<(), Failure> {
        let (mechanisms, secret): (&[_], _) = match &self.oauth {
            Some(client) => (&[Mechanism::Xoauth2], client.token().await?),
            None if self.username.is_empty() => return Ok(()),
            None => (&[Mechanism::Plain, Mechanism::Login], self.password.clone()),
        };
        let Err(error) = session.auth(mechanisms, &(self.username.as_str(), secret.as_str()).into()).await else {
            return Ok(());
        };
        // A server may repeat the command that it refuses.
        let (user, secret) = (&self.username, secret.as_str());
        let sent =
            [secret.into(), format!("\0{user}\0{secret}"), format!("user={user}\x01auth=Bearer {secret}\x01\x01")];
        let [login, plain, xoauth2] = sent.map(|text| Sensitive::new(BASE64.encode(Sensitive::new(text).as_bytes())));
        Err(reason::quote(error, &[secret, &login, &plain, &xoauth2]).into())
    }
}

/// Parses a sender, whose name may have punctuation without quotes.
fn mailbox(text: &str) -> Option<Mailbox> {
    text.parse().ok().or_else(|| {
        let (name, address) = text.strip_suffix('>')?.rsplit_once('<').filter(|_| !text.contains(char::is_control))?;
        Some(Mailbox::new(Some(name.trim().into()), address.parse().ok()?))
    })
}

/// Converts an internationalized domain to Punycode, which servers without SMTPUTF8 accept too.
fn with_ascii_domain(mut mailbox: Mailbox) -> Mailbox {
    if !mailbox.email.domain().is_ascii()
        && let Ok(domain) = idna::domain_to_ascii(mailbox.email.domain())
        && let Ok(address) = Address::new(mailbox.email.user(), domain)
    {
        mailbox.email = address;
    }
    mailbox
}

fn fault_of(error: &lettre::transport::smtp::Error) -> Fault {
    let text = std::error::Error::source(error).map(ToString::to_string).unwrap_or_default();
    let is_bad_recipient = text.split_whitespace().next().is_some_and(|code| BAD_RECIPIENT.contains(&code));
    if error.is_client() || error.is_permanent() && is_bad_recipient { Fault::Message } else { Fault::Unknown }
}

fn compose(from: Mailbox, Letter { id, to, subject, text }: Letter) -> Result<Message, Failure> {
    let message = Message::builder().message_id(Some(format!("<{id}@{}>", from.email.domain())));
    let message = message
        .date(std::time::UNIX_EPOCH + Time::cluster_now().since(Time(0)))
        .from(from)
        .to(with_ascii_domain(to.parse()?))
        .subject(subject);
    Ok(message.header(ContentType::TEXT_PLAIN).body(text.to_owned())?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

    /// Sends a message through a server that refuses one command. `*` in the refusal stands for the command's line.
    async fn refused(command: &str, refusal: &str) -> MailError {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mailer = Mailer {
            host: "127.0.0.1".into(),
            port: Some(listener.local_addr().unwrap().port()),
            security: Security::None,
            username: "vpn".into(),
            password: Sensitive::new("hunter2".into()),
            oauth: None,
            from: "vpn@bücher.example".into(),
            server_url: String::new(),
        };
        let letter = Letter { id: "1", to: "ann@bücher.example", subject: "", text: "" };
        let (sent, ()) = tokio::join!(mailer.send(letter, Duration::from_secs(20)), async {
            let (reader, mut writer) = listener.accept().await.unwrap().0.into_split();
            let mut lines = BufReader::new(reader).lines();
            writer.write_all(b"220 ready\r\n").await.unwrap();
            while let Ok(Some(line)) = lines.next_line().await {
                let reply = match &line[..4] {
                    name if name == command => refusal.replace('*', &line),
                    "EHLO" => "250-ready\r\n250 AUTH PLAIN".into(),
                    _ => "250 ok".into(),
                };
                _ = writer.write_all(format!("{reply}\r\n").as_bytes()).await;
            }
        });
        sent.unwrap_err()
    }

    #[tokio::test]
    async fn only_a_bad_address_is_final() {
        for (command, refusal, expected) in [
            ("RCPT", "550 5.1.1 No such user", Fault::Message),
            ("RCPT", "450 4.1.1 Not verified yet", Fault::Unknown),
            ("RCPT", "554 5.7.1 Relay access denied", Fault::Unknown),
            ("MAIL", "550 5.4.5 Daily sending limit exceeded", Fault::Unknown),
            ("DATA", "554 Your plan has no credits left", Fault::Unknown),
            ("AUTH", "535 5.7.8 Basic authentication is disabled", Fault::Server),
        ] {
            let error = refused(command, refusal).await;
            assert!(error.fault == expected && error.to_string().contains(&refusal[4..]), "{error:?}");
        }
    }

    #[tokio::test]
    async fn refused_login_hides_the_password() {
        let error = refused("AUTH", "500 Cannot parse * with hunter2").await.to_string();
        assert!(error.contains("Cannot parse AUTH PLAIN (redacted) with (redacted)"), "{error}");
    }

    #[tokio::test]
    async fn internationalized_domains_are_sent_as_punycode() {
        for (command, expected) in [("MAIL", "<vpn@xn--bcher-kva.example>"), ("RCPT", "<ann@xn--bcher-kva.example>")] {
            let error = refused(command, "550 No *").await.to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn sender_name_needs_no_quotes() {
        assert_eq!(super::mailbox("Acme, Inc. <vpn@example.com>").unwrap().name.as_deref(), Some("Acme, Inc."));
        assert!(super::mailbox("Acme <@>").is_none());
    }
}
