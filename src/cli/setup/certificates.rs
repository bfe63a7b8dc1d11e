//! Sets up certificates for a new cluster.

use super::entry_point::EntryPoint;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::https::Choices;
use quorumscale_admin::dns::https;
use quorumscale_config::key;
use quorumscale_config::settings::{Setting, SettingValues, Source};

#[derive(Default)]
pub(super) struct Certificates {
    pub settings: SettingValues,
    /// Whether the provider has the server's name, which then needs no open port for its certificate.
    pub covers_server: bool,
}

/// Completes the choices, and tests them before anything is written. `offers` asks whether to use a provider at all.
pub(super) async fn choose(
    context: &mut Context<'_>,
    choices: &Choices,
    entry: &EntryPoint,
    offers: bool,
) -> Result<Certificates, Error> {
    const OFFER: &str =
        "With your DNS provider's API token, nodes get certificates too, and no port has to be public. Use one?";
    if choices.is_empty() && !(offers && entry.url.is_https() && context.terminal.confirm(OFFER)) {
        return Ok(Certificates::default());
    }
    let (setup, mut settings) = (choices.complete(context, context.can_ask())?, SettingValues::new());
    for (key, value) in setup.values(true).into_iter().filter(|(_, value)| !value.is_null() && *value != false) {
        let parsed = Setting::find(key).map(|setting| setting.parse(&value)).transpose();
        settings.extend(parsed.map_err(|error| Error::message(error.to_string()))?.map(|value| (key, value)));
    }
    if setup.domain.is_empty() {
        settings.remove(key::DNS_CERTIFICATES_ENABLED.name());
    }
    let empty = Source::for_hosted_tailnet(entry.url.as_str()).map_err(|error| Error::message(error.to_string()))?;
    let resolved = empty.source.resolve(&settings);
    if let Some(problem) = resolved.problems.first().or(resolved.ignored.first()) {
        return Err(Error::message(problem));
    }
    context.eprintln("Testing the domain's name servers ...");
    let notes = https::check(&resolved.config).await.map_err(|error| Error::message(error.to_string()))?;
    notes.iter().for_each(|note| context.warn(note));
    let mut covers_server = false;
    if let Some(provider) =
        resolved.config.https.provider.as_ref().filter(|_| entry.url.is_https() && entry.url.ip().is_none())
    {
        match provider.test(entry.url.host()).await {
            Ok(notes) => {
                notes.iter().for_each(|note| context.warn(note));
                covers_server = true;
            }
            Err(error) if setup.domain.is_empty() => return Err(Error::message(error.to_string())),
            Err(error) => context.warn(&format!("the server's own certificate needs port 80, because {error}")),
        }
    }
    if setup.domain.is_empty() && !covers_server {
        return Err(Error::message("--dns-provider needs --domain for the nodes, or --server-url https://NAME"));
    }
    Ok(Certificates { settings, covers_server })
}
