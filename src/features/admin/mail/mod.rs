//! Queues email if the `smtp` settings name a server. [`delivery`] sends it.

pub mod delivery;

use crate::Options;
use crate::error::{ErrorKind, OperationError};
use crate::secret::{random_hex, seal};
use quorumscale_accounts::mail::{Letter, Mailer, OauthClient, Security};
use quorumscale_cluster::WriteContext;
use quorumscale_config::key;
use quorumscale_state::outbox::{self, Delivery, Message, OutboxEdit, Topic};
use quorumscale_state::people::{assets::AssetId, suspension};
use quorumscale_state::{Caller, Command, User, request_key};
use quorumscale_util::boxed;
use quorumscale_util::email;
use std::time::Duration;

const PURPOSE: &str = "email";
const ACTION: &str = "emailing the link";
/// How long a request waits for the first attempt. Short enough for the console to still get its response.
const WAIT: Duration = Duration::from_secs(5);

pub fn mailer(options: &Options) -> Option<Mailer> {
    Some(Mailer {
        host: Some(options.setting(key::SMTP_HOST)).filter(|host| !host.is_empty())?,
        port: options.setting(key::SMTP_PORT).try_into().ok().filter(|port| *port > 0),
        security: match options.setting(key::SMTP_SECURITY).as_str() {
            "none" => Security::None,
            "tls" => Security::Tls,
            _ => Security::StartTls,
        },
        username: options.setting(key::SMTP_USERNAME),
        password: options.setting(key::SMTP_PASSWORD),
        from: options.setting(key::SMTP_FROM),
        server_url: options.server_url.get(),
        oauth: Some(options.setting(key::SMTP_OAUTH_TOKEN_URL)).filter(|url| !url.is_empty()).map(|token_url| {
            OauthClient {
                token_url,
                id: options.setting(key::SMTP_OAUTH_CLIENT_ID),
                secret: options.setting(key::SMTP_OAUTH_CLIENT_SECRET),
                scope: options.setting(key::SMTP_OAUTH_SCOPE),
            }
        }),
    })
}

pub fn message(
    options: &Options,
    topic: Topic,
    to: &str,
    subject: &str,
    text: &str,
) -> Result<Message, OperationError> {
    let text = seal(options, PURPOSE, text.as_bytes())?;
    Ok(Message { id: random_hex::<16>(), topic, to: to.into(), subject: subject.into(), text })
}

/// Queues a request's messages once, however often it is retried. Returns the state of each after a short wait for its
/// first attempt.
pub async fn send(
    options: &Options,
    request: &WriteContext,
    messages: Vec<Message>,
) -> Result<Vec<Delivery>, OperationError> {
    if messages.is_empty() {
        return Ok(Vec::new());
    }
    let (keys, mut applied): (Vec<_>, _) = (messages.iter().map(Message::key).collect(), options.cluster.applied());
    // The request's own key covers only its main command. The previous release would store this one differently.
    let own_key = request.idempotency_key.as_ref().filter(|_| options.cluster.view().has_current_rules());
    let idempotency_key = own_key.map(|key| request_key(&format!("{PURPOSE} {key}"), PURPOSE));
    let ctx = WriteContext { idempotency_key, origin: None };
    crate::edit_feature(options, ctx, ACTION, Command::Outbox(OutboxEdit::Queue(messages))).await?;
    let deadline = tokio::time::Instant::now() + WAIT;
    let state =
        |key: &String| outbox::get(&options.cluster.view(), key).map_or(Delivery::Queued, |it| it.delivery.clone());
    while keys.iter().any(|key| state(key) == Delivery::Queued)
        && matches!(tokio::time::timeout_at(deadline, applied.changed()).await, Ok(Ok(())))
    {}
    Ok(keys.iter().map(state).collect())
}

/// Like [`send`], but fails if a message will never be delivered.
pub async fn send_or_fail(
    options: &Options,
    request: &WriteContext,
    messages: Vec<Message>,
) -> Result<(), OperationError> {
    send(options, request, messages).await?.into_iter().try_for_each(|delivery| match delivery {
        Delivery::Failed(error) => Err(OperationError::new(ErrorKind::UpstreamFailed, error)),
        _ => Ok(()),
    })
}

/// Sends a test message from this replica. It skips the queue, so that a failure is reported at once and not retried.
pub async fn send_test(options: &Options, to: &str) -> Result<(), OperationError> {
    /// Less than the timeouts of the console and the CLI.
    const TIMEOUT: Duration = Duration::from_secs(12);
    let to = &email::parse(to).map_err(|error| OperationError::bad_request(error.to_string()))?;
    options.cluster.linearizable().await?;
    suspension::check(&options.cluster.view(), &AssetId::MailServer)
        .map_err(|suspended| OperationError::conflict(suspended.to_string()))?;
    let mailer = mailer(options)
        .ok_or_else(|| OperationError::conflict("email is not set up: set smtp.host and smtp.from in the settings"))?;
    let (id, text) = (random_hex::<16>(), format!("The server at {} can send email.\n", mailer.server_url));
    let sent = mailer.send(Letter { id: &id, to, subject: "Quorumscale test email", text: &text }, TIMEOUT).await;
    // Clients would retry a gateway error, which cannot fix a setting.
    sent.map_err(|error| OperationError::conflict(error.to_string()))
}

/// Queues a notice in the background. The console has the same information, so a failure is only logged.
pub fn notify<'u>(
    options: &Options,
    request: WriteContext,
    users: impl IntoIterator<Item = &'u User>,
    subject: &str,
    text: &str,
) {
    if mailer(options).is_none() {
        return;
    }
    let users = users.into_iter().filter(|user| !user.email.is_empty());
    let messages = users.flat_map(|user| message(options, Topic::Notice, &user.email, subject, text)).collect();
    // Members cause notices, but may not write to the queue.
    let options = options.acting_as(Caller::default());
    boxed::spawn(quorumscale_util::work::inherit(async move {
        if let Err(error) = send(&options, &request, messages).await {
            tracing::warn!("cannot queue a notice: {error}");
        }
    }));
}

/// Returns a link to the console, which uses HTTPS on the same port if `server_url` is a plain URL on a network.
pub fn console_url(options: &Options, fragment: &str) -> String {
    let (server, view) = (options.server_url.get(), options.cluster.view());
    let needs_https =
        !options.has_tls && view.has_current_rules() && !options.setting(quorumscale_config::key::CONSOLE_ALLOW_HTTP);
    let url = server.parse::<quorumscale_config::ServerUrl>().ok().filter(|url| {
        needs_https && !url.is_https() && url.host() != "localhost" && !url.ip().is_some_and(|ip| ip.is_loopback())
    });
    let secure = url.map(|url| match url.ip() {
        Some(ip) => format!("https://{}", std::net::SocketAddr::new(ip, url.port())),
        None => format!("https://{}:{}", url.host(), url.port()),
    });
    format!("{}{}#{fragment}", secure.as_deref().unwrap_or(server.trim_end_matches('/')), view.console_path())
}
