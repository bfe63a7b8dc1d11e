//! Sends email if the `smtp` settings name a server.

use super::setting;
use crate::Options;
use quorumscale_accounts::mail::{Mailer, Security};
use quorumscale_state::User;
use quorumscale_util::sensitive::Sensitive;

pub(crate) fn mailer(options: &Options) -> Option<Mailer> {
    let text = |key| setting(options, key).as_str().unwrap_or_default().to_owned();
    Some(Mailer {
        host: Some(text("smtp.host")).filter(|host| !host.is_empty())?,
        port: setting(options, "smtp.port").as_u64().and_then(|port| port.try_into().ok()),
        security: match text("smtp.security").as_str() {
            "none" => Security::None,
            "tls" => Security::Tls,
            _ => Security::StartTls,
        },
        username: text("smtp.username"),
        password: Sensitive::new(text("smtp.password")),
        from: text("smtp.from"),
    })
}

/// Sends a notification in the background. The console has the same information, so a failure is only logged.
pub(crate) fn notify(options: &Options, user: &User, subject: &str, text: &str) {
    let Some(mailer) = mailer(options).filter(|_| !user.email.is_empty()) else { return };
    let (to, subject, text) = (user.email.clone(), subject.to_owned(), text.to_owned());
    tokio::spawn(async move {
        if let Err(error) = mailer.send(&to, &subject, &text).await {
            tracing::warn!(to, "{error}");
        }
    });
}
