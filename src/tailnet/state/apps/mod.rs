//! Web applications that the ingress publishes behind the tailnet's login.
//!
//! An application has a public domain, and targets in the tailnet. The policy decides who may open it
//! (`PolicyView::app_access`). Only the default tailnet has applications.
//!
//! | Module | Contents |
//! |---|---|
//! | `spec` | an application's options, and their limits |
//! | `target` | resolves targets, and lists the ports that they open to the ingress |
//! | `edit` | the commands, and the rules that follow other commands |
//! | [`former_users`] | the names and addresses under which applications know a former user |
//! | [`records`] | the DNS records that the leader manages |
//! | [`tokens`] | the credentials of scripts and mobile apps |

pub(crate) mod edit;
mod error;
pub mod former_users;
mod name;
pub mod records;
mod spec;
mod target;
pub mod tokens;

pub use edit::{AppEdit, PolicyEdit, PutApp};
pub use error::AppError;
pub use name::AppName;
pub use spec::{AppSpec, TargetTls};
pub use target::{Target, TargetHost, TargetProblem, open_ports, routes_through, target_nodes};

use crate::{ReplicaId, State, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub const MAX_APPS: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct App {
    /// Never reused, so a cookie or token for a deleted application doesn't open its namesake.
    pub id: u64,
    pub name: AppName,
    pub spec: AppSpec,
    pub created: Time,
    /// Changes with each edit.
    pub version: u64,
}

impl App {
    /// Returns the name that visitors see.
    pub fn title(&self) -> &str {
        if self.spec.title.is_empty() { self.name.label() } else { &self.spec.title }
    }

    pub fn url(&self) -> String {
        format!("https://{}/", self.spec.domain)
    }
}

/// Returns all applications, oldest first.
pub fn all(state: &State) -> impl Iterator<Item = &Arc<App>> {
    state.tables.apps.values()
}

pub fn exist(state: &State) -> bool {
    !state.tables.apps.is_empty()
}

/// Returns true if a replica's ingress is healthy, and accepts visitors on port 443.
pub fn is_served_by(state: &State, replica: ReplicaId) -> bool {
    state.ingress_health(replica).is_healthy()
        && state.ingress_report(replica).is_some_and(|it| it.ports.contains(&443))
}

pub fn get(state: &State, id: u64) -> Option<&Arc<App>> {
    state.tables.apps.get(&id)
}

/// Looks up an application by its name, with or without `app:`.
pub fn by_name<'s>(state: &'s State, name: &str) -> Option<&'s Arc<App>> {
    let label = name.strip_prefix(AppName::PREFIX).unwrap_or(name);
    all(state).find(|app| app.name.label() == label)
}

/// Looks up an application by its domain, in lowercase and without a trailing dot.
pub fn by_domain<'s>(state: &'s State, domain: &str) -> Option<&'s Arc<App>> {
    all(state).find(|app| app.spec.domain.as_str() == domain)
}
