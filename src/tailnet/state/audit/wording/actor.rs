//! Names the actor of an entry.

use super::Entry;
use crate::{AuditAuthor, AuditFacts, AuditRecord};

/// The actor of an entry, as readers see it.
#[derive(Debug, PartialEq, Eq)]
pub struct Attribution {
    pub name: String,
    /// How the change was made, such as "Console". Entries from 0.3.0 and earlier don't record it.
    pub via: Option<String>,
    /// The part of [`AuditRecord::by`] that finds this actor's entries.
    pub filter: String,
}

impl Attribution {
    pub(super) fn of(record: &AuditRecord, facts: Option<&AuditFacts>) -> Self {
        let by = &record.by;
        let channel = facts.map(|facts| channel(&facts.author));
        let named = |name: &str, via: Option<&str>| Self {
            name: name.into(),
            via: via.or(channel).map(Into::into),
            filter: by.clone(),
        };
        if let Some((name, via)) = built_in(by) {
            return named(name, via);
        }
        let Some(facts) = facts.filter(|facts| facts.values.is_some()) else { return named(by, None) };
        let entry = Entry { record, facts };
        if let Some(name) = entry.text("actor") {
            // The creator of a sign-in link chooses the name, so the credential behind it must stay visible.
            let via = channel.zip(entry.text("credential")).map(|(channel, it)| format!("{channel}, {it}"));
            let filter = if facts.author == AuditAuthor::Node { by.clone() } else { name.into() };
            Self { filter, ..named(name, via.as_deref()) }
        } else if let Some(key) = entry.text("authKey") {
            named("An auth key", Some(&format!("Auth key {key}")))
        } else if entry.value("identity").is_some() || facts.author == AuditAuthor::ProviderUser {
            named("The identity provider", Some("Single sign-on"))
        } else {
            // The sentence for a sign-in names only the key's owner.
            named(by, (record.action == "console.signin").then_some(by.as_str()))
        }
    }
}

fn channel(author: &AuditAuthor) -> &'static str {
    match author {
        AuditAuthor::ApiKey | AuditAuthor::Token { .. } => "API",
        AuditAuthor::Session => "Console",
        AuditAuthor::Socket => "Command line",
        AuditAuthor::Node => "Client",
        AuditAuthor::ProviderUser => "Single sign-on",
        AuditAuthor::Provider => "Identity provider",
        AuditAuthor::Cluster => "Cluster",
    }
}

/// Returns the name and the channel of one of the cluster's own tasks, or of an actor outside the tailnet.
fn built_in(by: &str) -> Option<(&'static str, Option<&'static str>)> {
    Some(match by {
        "a cluster operator" => ("A cluster operator", Some("Default tailnet")),
        "another tailnet" => ("Another tailnet", Some("Sharing")),
        "automatic membership" => ("Automatic membership", None),
        "autopilot" => ("Autopilot", None),
        "settings" => ("The role mapping", None),
        "setup" => ("Setup", None),
        "stateful set" => ("The StatefulSet controller", None),
        _ => return None,
    })
}
