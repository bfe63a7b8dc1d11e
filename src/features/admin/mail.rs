//! Sends email if the `smtp` settings name a server.

use crate::Options;
use quorumscale_accounts::mail::{Mailer, Security};
use quorumscale_config::key;
use quorumscale_state::User;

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
    })
}

/// Sends a notification in the background. The console has the same information, so a failure is only logged.
pub fn notify(options: &Options, user: &User, subject: &str, text: &str) {
    let Some(mailer) = mailer(options).filter(|_| !user.email.is_empty()) else { return };
    let (to, subject, text) = (user.email.clone(), subject.to_owned(), text.to_owned());
    tokio::spawn(quorumscale_util::work::inherit(async move {
        if let Err(error) = mailer.send(&to, &subject, &text).await {
            tracing::warn!(to, "{error}");
        }
    }));
}

pub fn console_url(options: &Options, fragment: &str) -> String {
    format!("{}{}#{fragment}", options.server_url.get().trim_end_matches('/'), options.cluster.view().console_path())
}
