//! Identifies the visitors of published applications, and decides which of their requests pass.
//!
//! [`Login`] is the proxy's [`Gate`]. [`quorumscale_operations::app_sign_in`] describes how a browser gets its cookie.
//!
//! **Invariant:** a cookie or a token only names its source. That source, its user and the policy are checked against
//! the current state on every request, so nothing has to be revoked here.
//!
//! | Module | Contents |
//! |---|---|
//! | `credential` | takes our cookies and tokens out of a request, and keeps applications from setting those cookies |
//! | `visitor` | checks a credential, and remembers the result for a connection |
//! | `identity`, `user_names` | the headers and the signed token that an application receives |
//! | `public_path` | matches the paths that need no login |
//! | `browser` | recognizes navigations, and requests that another origin has started |
//! | `reserved` | serves the paths below `/.quorumscale/` |
//! | `responses` | redirects and refusals |

#![forbid(unsafe_code)]

mod browser;
mod credential;
mod identity;
mod public_path;
mod reserved;
mod responses;
#[cfg(test)]
mod tests;
mod user_names;
mod visitor;

use bytes::Bytes;
use credential::{Credentials, Source};
use http::request::Parts;
use http::{HeaderMap, Response, StatusCode};
use quorumscale_apps::{Gate, Verdict, Visit};
use quorumscale_cluster::Cluster;
use quorumscale_limits::{FailureLimiter, Limits, SourceNetwork};
use quorumscale_operations::app_sign_in::{Tickets, url_at};
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::people::addresses::Provider;
use quorumscale_util::live::Live;
use quorumscale_util::work::count_refusal;
use std::sync::Arc;
use user_names::UserNames;
use visitor::Outcome;

/// The dependencies and settings of [`Login`].
pub struct Options {
    pub cluster: Cluster,
    pub policies: Arc<CompiledPolicies>,
    /// The URL at which users sign in.
    pub server_url: Live<String>,
    /// The identity providers.
    pub providers: Live<Vec<Provider>>,
    /// The value of `access_requests.groups`.
    pub requestable_groups: Live<Vec<String>>,
    /// Whether the console is enabled, where users request access.
    pub has_console: bool,
    pub limits: Limits,
}

/// Admits the users whom the policy grants an application.
pub struct Login {
    options: Options,
    tickets: Tickets,
    names: UserNames,
    /// Limits the invalid credentials per address, each of which costs a request to the leader.
    failures: FailureLimiter,
    /// Limits the failed sign-ins and the sign-outs per address.
    sign_ins: FailureLimiter,
}

impl Login {
    pub fn new(options: Options) -> Self {
        Self {
            tickets: Tickets::new(&options.cluster),
            names: UserNames::default(),
            failures: FailureLimiter::new(options.limits.failed_keys_per_minute),
            sign_ins: FailureLimiter::new(options.limits.lookups_per_minute),
            options,
        }
    }

    /// Responds to a credential that isn't valid here. Another replica may have just issued it, in which case the
    /// client is told to repeat the request. A 401 would make programs such as Git forget their token.
    fn recheck(&self, visit: &Visit<'_>, request: &Parts, source: Source, refusal: Response<Bytes>) -> Verdict {
        if let Err(wait) = self.failures.try_spend(SourceNetwork::of(visit.client)) {
            count_refusal("application credentials");
            // The other tabs of a browser whose session has ended must not keep it from signing in.
            let is_token = matches!(source, Source::Token(_));
            return Verdict::Respond(if is_token { responses::too_many("invalid tokens", wait) } else { refusal });
        }
        let (cluster, app) = (self.options.cluster.clone(), Arc::clone(visit.app));
        let location = url_at(&app, responses::path_of(request));
        Verdict::RespondLater(Box::pin(async move {
            match cluster.linearizable().await {
                Ok(view) if source.user(&view, &app, cluster.now()).is_some() => {
                    responses::redirect(StatusCode::TEMPORARY_REDIRECT, &location)
                }
                Ok(_) => refusal,
                Err(_) => responses::no_quorum(),
            }
        }))
    }
}

impl Gate for Login {
    fn check(&self, mut visit: Visit<'_>, request: &mut Parts) -> Verdict {
        let credentials = Credentials::take(&mut request.headers);
        identity::remove_claims(&mut request.headers);
        if request.uri.path().starts_with(reserved::ROOT) {
            return self.serve_reserved(&visit, request, &credentials);
        }
        // `SameSite` doesn't separate an application from the other names in its domain.
        let is_foreign = credentials.token.is_none() && browser::is_foreign_write(request, visit.app);
        let outcome = if is_foreign { Outcome::Anonymous } else { self.identify(&mut visit, &credentials) };
        match outcome {
            Outcome::Admitted(visitor) => {
                visitor.identity.add_to(&mut request.headers);
                Verdict::Forward(Some(visitor))
            }
            _ if public_path::is_public(&visit.app.spec.public_paths, request.uri.path()) => Verdict::Forward(None),
            _ if is_foreign => Verdict::Respond(responses::foreign_origin(visit.app)),
            Outcome::Denied(user) => Verdict::Refuse(user, self.refusal(&visit, request, user)),
            Outcome::Anonymous => Verdict::Respond(self.challenge(visit.app, request, &credentials)),
            Outcome::Invalid(source) => {
                self.recheck(&visit, request, source, self.challenge(visit.app, request, &credentials))
            }
        }
    }

    fn filter_response(&self, headers: &mut HeaderMap) {
        credential::remove_our_cookies(headers);
    }
}
