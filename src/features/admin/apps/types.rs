//! The JSON objects that describe applications and their visitors.

use crate::policy::namesakes;
use quorumscale_policy::PolicyView;
use quorumscale_state::{State as View, UserId, apps, people};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct Apps {
    /// Sorted by name.
    pub apps: Vec<App>,
}

/// A web application that is published behind the tailnet's login.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct App {
    pub id: String,
    pub name: String,
    pub url: String,
    pub domain: String,
    pub title: String,
    /// In order of preference.
    pub targets: Vec<AppTarget>,
    pub https: bool,
    pub tls_server_name: String,
    pub tls_ca: String,
    pub tls_skip_verify: bool,
    pub host_header: String,
    pub health_path: String,
    pub public_paths: Vec<String>,
    pub contact: String,
    /// The sources of the application's grants.
    pub allow: Vec<String>,
    pub created_at: String,
}

#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
pub struct AppTarget {
    pub target: String,
    /// The addresses that the ingress dials.
    pub addresses: Vec<String>,
    /// Why the ingress cannot dial the target.
    pub problem: Option<String>,
}

/// The effects of a change to an application.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AppResult {
    pub app: App,
    /// The grant that is added to the policy, or an empty string.
    pub grant: String,
    /// The names of the users who gain access.
    pub gains: Vec<String>,
    /// The names of the users who lose access.
    pub losses: Vec<String>,
    /// The version of the active policy.
    pub policy_version: String,
    pub warnings: Vec<String>,
}

/// The users who may open an application.
#[derive(Deserialize, JsonSchema, Serialize)]
pub struct AppUsers {
    /// Sorted by name.
    pub users: Vec<AppUser>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct AppUser {
    pub id: String,
    pub name: String,
    pub email: String,
    pub guest: bool,
    /// The sources of grants that include the user.
    pub via: Vec<String>,
}

/// The applications that a user may open.
#[derive(Deserialize, JsonSchema, Serialize)]
pub struct UserApps {
    pub apps: Vec<UserApp>,
    /// Whether the user is limited to applications.
    pub guest: bool,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct UserApp {
    pub name: String,
    pub title: String,
    pub url: String,
    /// The sources of grants that include the user.
    pub via: Vec<String>,
}

fn texts<T: ToString>(items: impl IntoIterator<Item = T>) -> Vec<String> {
    items.into_iter().map(|item| item.to_string()).collect()
}

impl Apps {
    pub fn new(view: &View, policy: &PolicyView) -> Self {
        let mut apps: Vec<_> = apps::all(view).map(|app| App::new(view, policy, app)).collect();
        apps.sort_by(|a, b| a.name.cmp(&b.name));
        Self { apps }
    }
}

impl App {
    pub fn new(view: &View, policy: &PolicyView, app: &apps::App) -> Self {
        let (spec, tls) = (&app.spec, app.spec.tls.clone().unwrap_or_default());
        let target = |target: &apps::Target| {
            let resolved = target.resolve(view);
            let problem = resolved.as_ref().err().map(ToString::to_string);
            AppTarget { target: target.label(view), addresses: texts(resolved.unwrap_or_default()), problem }
        };
        Self {
            id: app.id.to_string(),
            name: app.name.label().into(),
            url: app.url(),
            domain: spec.domain.to_string(),
            title: spec.title.clone(),
            targets: spec.targets.iter().map(target).collect(),
            https: spec.tls.is_some(),
            tls_server_name: tls.server_name.unwrap_or_default(),
            tls_ca: tls.ca.unwrap_or_default(),
            tls_skip_verify: tls.skip_verify,
            host_header: spec.host_header.clone().unwrap_or_default(),
            health_path: spec.health_path.clone().unwrap_or_default(),
            public_paths: spec.public_paths.clone(),
            contact: spec.contact.clone(),
            allow: texts(policy.app_sources(view, app)),
            created_at: app.created.to_string(),
        }
    }
}

impl AppResult {
    /// Describes an application, and no change.
    pub fn new(view: &View, policy: &PolicyView, app: &apps::App) -> Self {
        let (shown, mut warnings) = (App::new(view, policy, app), namesakes::of_service(view, app.name.as_str()));
        if shown.allow.is_empty() && warnings.is_empty() {
            warnings.push(format!(
                "no one can open {0} yet: run \"quorumscale apps update {1} --allow group:NAME\", or add a grant for {0}",
                app.name,
                app.name.label()
            ));
        }
        let (grant, gains, losses) = Default::default();
        Self { app: shown, grant, gains, losses, policy_version: view.policy_version().to_string(), warnings }
    }
}

impl AppUsers {
    pub fn new(view: &View, policy: &PolicyView, app: &apps::App) -> Self {
        let mut users = Vec::new();
        for user in view.users() {
            let via = texts(policy.app_reasons(view, user.id, app));
            if !via.is_empty() {
                let (id, name, email) = (user.id.to_string(), user.name.clone(), user.email.clone());
                users.push(AppUser { id, name, email, guest: people::is_guest(view, user.id), via });
            }
        }
        users.sort_by(|a, b| a.name.cmp(&b.name));
        Self { users }
    }
}

impl UserApps {
    pub fn new(view: &View, policy: &PolicyView, user: UserId) -> Self {
        let apps = policy.apps_of(view, user).into_iter().map(|app| UserApp {
            name: app.name.label().into(),
            title: app.title().into(),
            url: app.url(),
            via: texts(policy.app_reasons(view, user, app)),
        });
        Self { apps: apps.collect(), guest: people::is_guest(view, user) }
    }
}
