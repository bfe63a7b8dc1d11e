//! The `federated-identities` commands.

use super::context::Context;
use super::error::Error;
use super::oauth_clients::{Changes, SCOPE_HELP, find, warn_about_scopes};
use super::table::Table;
use clap::{Args, Subcommand};
use quorumscale_api::route::{CURRENT_TAILNET, V2};
use quorumscale_api::types::TailnetKey;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) const EXAMPLES: &[&str] = &[
    "federated-identities create --issuer https://gitlab.com --subject 'project_path:acme/*' --scope auth_keys --tag tag:ci",
    "federated-identities update --id CLIENT_ID --claim ref=main",
    "federated-identities delete --id CLIENT_ID",
];

const KEY_TYPE: &str = "federated";

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List federated identities
    #[command(visible_alias = "ls")]
    List,
    /// Create a federated identity
    ///
    /// A workload such as a CI job presents a token from its own issuer, and receives an API access token with the
    /// identity's scopes. The client ID and the audience are not secret.
    #[command(visible_aliases = ["c", "new"])]
    Create(Create),
    /// Update a federated identity
    ///
    /// Omitted flags keep their current values. Changing the issuer, subject, audience or claim rules revokes the
    /// identity's tokens.
    Update(Update),
    /// Delete a federated identity and revoke its tokens
    #[command(visible_aliases = ["remove", "del"])]
    Delete(Selector),
}

#[derive(Debug, Args)]
struct Create {
    /// HTTPS URL of the issuer, exactly as in its tokens' iss claim
    #[arg(long, value_name = "string")]
    issuer: String,
    /// Pattern for the sub claim, in which * matches any characters
    #[arg(long, value_name = "string")]
    subject: String,
    /// Required value of the aud claim (generated if omitted)
    #[arg(long, value_name = "string")]
    audience: Option<String>,
    /// Rule for another claim, as NAME=PATTERN (repeatable)
    #[arg(long, value_name = "stringArray")]
    claim: Vec<String>,
    #[arg(short, long, value_name = "stringArray", required = true, help = SCOPE_HELP)]
    scope: Vec<String>,
    /// Tag that the identity can assign (repeatable); required for the auth_keys and devices:core scopes
    #[arg(short, long, value_name = "stringArray", value_delimiter = ',')]
    tag: Vec<String>,
    /// Description of the identity
    #[arg(short, long, value_name = "string")]
    description: Option<String>,
}

#[derive(Debug, Args)]
struct Update {
    #[command(flatten)]
    selector: Selector,
    /// New issuer URL
    #[arg(long, value_name = "string")]
    issuer: Option<String>,
    /// New pattern for the sub claim
    #[arg(long, value_name = "string")]
    subject: Option<String>,
    /// New value of the aud claim
    #[arg(long, value_name = "string")]
    audience: Option<String>,
    /// Rule for another claim, as NAME=PATTERN (repeatable); the rules for other claims are kept
    #[arg(long, value_name = "stringArray")]
    claim: Vec<String>,
    /// Remove all claim rules except those given with --claim
    #[arg(long)]
    no_claims: bool,
    #[command(flatten)]
    changes: Changes,
}

#[derive(Debug, Args)]
struct Selector {
    /// Client ID of the identity
    #[arg(short, long, value_name = "string")]
    id: String,
}

#[derive(Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
struct Identity {
    #[serde(flatten)]
    key: TailnetKey,
    issuer: String,
    subject: String,
    audience: String,
    custom_claim_rules: BTreeMap<String, String>,
    updated: String,
}

#[derive(Deserialize)]
struct KeyList {
    keys: Vec<Identity>,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    match group.command {
        Command::List => list(context).await,
        Command::Create(args) => create(context, args).await,
        Command::Update(args) => update(context, args).await,
        Command::Delete(Selector { id }) => {
            const ACTION: &str = "deleting federated identity";
            let _: (Value, _) = find(context, ACTION, &id, KEY_TYPE).await?;
            context.require_confirmation(&format!(
                "Delete federated identity {id}? Its tokens and their credentials will stop working."
            ))?;
            let _: Value = context.client()?.call(ACTION, V2::deleteKey.at([&CURRENT_TAILNET, &id])).await?;
            context.show(format!("Federated identity {id} deleted"), &json!({ "id": id }))
        }
    }
}

async fn create(context: &mut Context<'_>, args: Create) -> Result<(), Error> {
    warn_about_scopes(context, &args.scope);
    let description = args.description.unwrap_or_default();
    let wanted = Identity {
        key: TailnetKey { scopes: args.scope, tags: args.tag, description, ..TailnetKey::default() },
        issuer: args.issuer,
        subject: args.subject,
        audience: args.audience.unwrap_or_default(),
        custom_claim_rules: parse_claims(&args.claim)?,
        ..Identity::default()
    };
    let created: Identity = context
        .client()?
        .send("creating federated identity", V2::createKey.at([&CURRENT_TAILNET]), &wanted.request())
        .await?;
    created.show(context, "created")
}

async fn update(context: &mut Context<'_>, args: Update) -> Result<(), Error> {
    const ACTION: &str = "updating federated identity";
    let Update { selector: Selector { id }, issuer, subject, audience, claim, no_claims, changes } = args;
    let claims = parse_claims(&claim)?;
    let keeps_claims = claims.is_empty() && !no_claims;
    if changes.is_empty() && keeps_claims && [&issuer, &subject, &audience].iter().all(|flag| flag.is_none()) {
        return Err(Error::message("nothing to update: give a flag such as --subject or --scope"));
    }
    let (current, writer): (Identity, _) = find(context, ACTION, &id, KEY_TYPE).await?;
    let wanted = Identity {
        key: changes.apply(context, current.key),
        issuer: issuer.unwrap_or(current.issuer),
        subject: subject.unwrap_or(current.subject),
        audience: audience.unwrap_or(current.audience),
        custom_claim_rules: current.custom_claim_rules.into_iter().filter(|_| !no_claims).chain(claims).collect(),
        ..Identity::default()
    };
    let updated: Identity = writer.send(ACTION, V2::updateKey.at([&CURRENT_TAILNET, &id]), &wanted.request()).await?;
    updated.show(context, "updated")
}

async fn list(context: &mut Context<'_>) -> Result<(), Error> {
    let response: KeyList =
        context.client()?.call("listing federated identities", V2::listKeys.at([&CURRENT_TAILNET])).await?;
    let identities: Vec<_> = response.keys.into_iter().filter(|identity| identity.key.key_type == KEY_TYPE).collect();
    let mut table = Table::new(&["ID", "Issuer", "Subject", "Claims", "Audience", "Scopes", "Tags", "Description"]);
    for Identity { key, issuer, subject, audience, custom_claim_rules, .. } in &identities {
        let claims: Vec<_> = custom_claim_rules.iter().map(|(name, pattern)| format!("{name}={pattern}")).collect();
        table.row(vec![
            key.id.as_str().into(),
            issuer.as_str().into(),
            subject.as_str().into(),
            claims.join(",").into(),
            audience.as_str().into(),
            key.scopes.join(",").into(),
            key.tags.join(",").into(),
            key.description.as_str().into(),
        ]);
    }
    context.show(table.render(context.terminal.style()), &identities)
}

fn parse_claims(rules: &[String]) -> Result<BTreeMap<String, String>, Error> {
    let mut claims = BTreeMap::new();
    for rule in rules {
        let malformed = || Error::message(format!("invalid --claim {rule:?}: expected NAME=PATTERN"));
        let (name, pattern) = rule.split_once('=').ok_or_else(malformed)?;
        if claims.insert(name.to_owned(), pattern.to_owned()).is_some() {
            return Err(Error::message(format!("the claim {name:?} has more than one rule: give it only once")));
        }
    }
    Ok(claims)
}

impl Identity {
    /// Returns the body of a request that creates or updates this identity.
    fn request(&self) -> Value {
        json!({
            "keyType": KEY_TYPE, "description": self.key.description, "scopes": self.key.scopes, "tags": self.key.tags,
            "issuer": self.issuer, "subject": self.subject, "audience": self.audience,
            "customClaimRules": self.custom_claim_rules,
        })
    }

    fn show(&self, context: &mut Context<'_>, outcome: &str) -> Result<(), Error> {
        if self.subject.chars().all(|c| c == '*') && self.custom_claim_rules.is_empty() {
            context.warn("this identity accepts every subject, so anyone with an account at the issuer can use it");
        }
        let Self { key: TailnetKey { id, .. }, audience, .. } = self;
        let mut text = format!("Federated identity {outcome}.\nClient ID: {id}\nAudience: {audience}");
        text += &format!("\nSubject: {}", self.subject);
        for (name, pattern) in &self.custom_claim_rules {
            text += &format!("\nClaim rule: {name}={pattern}");
        }
        context.show(text, self)
    }
}
