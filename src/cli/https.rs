//! The `dns https` commands, and the same choices for `setup`.

use super::context::Context;
use super::error::Error;
use super::go_format;
use super::impact::Preview;
use super::table::sanitize;
use clap::{Args, Subcommand};
use quorumscale_admin::dns::https::{HttpsSetup, HttpsStatus, REPLICAS};
use quorumscale_api::route::V1;
use quorumscale_config::https::{PROVIDERS, ProviderKind, is_secret};
use std::time::Duration;

/// The server waits for the provider and its name servers.
const TIMEOUT: Duration = Duration::from_secs(90);

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Show whether nodes can get certificates
    Status,
    /// Choose a domain and its DNS provider, and test them
    ///
    /// On a terminal, the command asks for any missing values. Run it without flags to test the current setup again.
    Enable(Choices),
    /// Stop issuing and renewing certificates
    Disable,
}

#[derive(Debug, Args)]
pub(super) struct Choices {
    /// Public domain for the nodes' names and certificates, such as net.example.com
    #[arg(long, value_name = "string", value_parser = go_format::non_blank)]
    domain: Option<String>,
    /// Provider of that domain: cloudflare, route53, hetzner, digitalocean, desec, powerdns, acmedns, rfc2136 or replicas
    #[arg(long, value_name = "string", value_parser = go_format::non_blank)]
    dns_provider: Option<String>,
    /// Field of the provider, as NAME=VALUE or NAME=@FILE, such as api_token=@token.txt (repeatable)
    #[arg(long, value_name = "string", requires = "dns_provider")]
    dns_credential: Vec<String>,
    /// Zone that contains the domain, for rfc2136
    #[arg(long, value_name = "string", requires = "dns_provider", value_parser = go_format::non_blank)]
    dns_zone: Option<String>,
}

impl Choices {
    pub(super) fn is_empty(&self) -> bool {
        self.domain.is_none() && self.dns_provider.is_none()
    }

    /// Reads the files that flags name. If `asks` is true, also asks for the domain and the provider.
    pub(super) fn complete(&self, context: &mut Context<'_>, asks: bool) -> Result<HttpsSetup, Error> {
        let mut ask = |given: &Option<String>, question: &str| {
            given.clone().or_else(|| context.terminal.ask(asks.then_some(question)?)).unwrap_or_default()
        };
        let method = ask(
            &self.dns_provider,
            &format!("DNS provider ({}, {REPLICAS}): ", PROVIDERS.map(|it| it.name).join(", ")),
        );
        let domain = ask(&self.domain, "Domain for your nodes, such as net.example.com: ");
        let mut setup = HttpsSetup {
            domain,
            method,
            zone: self.dns_zone.clone().unwrap_or_default(),
            credentials: Default::default(),
        };
        for entry in &self.dns_credential {
            let (name, value) = entry
                .split_once('=')
                .ok_or_else(|| Error::message("--dns-credential must be NAME=VALUE or NAME=@FILE"))?;
            let read = |path: &str| {
                quorumscale_util::text_file::read(path.as_ref())
                    .map_err(|it| Error::message(go_format::open_error(path.as_ref(), &it)))
            };
            setup
                .credentials
                .insert(name.into(), value.strip_prefix('@').map_or(Ok(value.into()), read)?.trim().into());
        }
        if !["", REPLICAS].contains(&setup.method.as_str()) {
            let kind = ProviderKind::named(&setup.method).map_err(|error| Error::message(error.to_string()))?;
            for &field in if context.can_ask() { kind.required } else { &[] } {
                let question = format!("{field} for {}: ", kind.title);
                let answer = || {
                    if is_secret(field) {
                        rpassword::prompt_password(&question).ok()
                    } else {
                        context.terminal.ask(&question)
                    }
                    .unwrap_or_default()
                };
                setup.credentials.entry(field.into()).or_insert_with(answer);
            }
        }
        Ok(setup)
    }
}

pub(super) async fn run(context: &mut Context<'_>, command: Command) -> Result<(), Error> {
    let client = context.client()?.with_min_timeout(TIMEOUT);
    let current: HttpsStatus = client.call("reading the HTTPS status", V1::getHttps).await?;
    let status = match command {
        Command::Status => current,
        Command::Disable => {
            context.require_confirmation("Nodes will be unable to renew their certificates. Turn HTTPS off?")?;
            client.send("disabling HTTPS", V1::disableHttps, &serde_json::json!({})).await?
        }
        Command::Enable(choices) => {
            let setup = choices.complete(context, !current.enabled && context.can_ask())?;
            let (old, new) = (&current.domain, setup.domain.trim_end_matches('.'));
            if !new.is_empty() && !new.eq_ignore_ascii_case(old) {
                Preview { dry_run: false }.proceeds(context, "domain".into()).await?;
                context.require_confirmation(&format!(
                    "Names in {old:?} will stop resolving immediately. Move all nodes and records to {new:?}?"
                ))?;
            }
            context.eprintln("Testing the domain's name servers ...");
            client.send("enabling HTTPS", V1::enableHttps, &setup).await?
        }
    };
    let HttpsStatus { enabled, domain, method, notes, .. } = &status;
    notes.iter().for_each(|note| context.warn(&sanitize(note)));
    let text = match enabled {
        true => {
            format!("HTTPS is on for {domain} ({method}). To serve a local port, run on a node: tailscale serve 3000")
        }
        false => format!("HTTPS is off. To turn it on, run: {} dns https enable", context.invocation()),
    };
    context.show(sanitize(&text), &status)
}
