//! Passes each request to the endpoints of its tailnet.
//!
//! A machine uses one key in all its tailnets, so the connection doesn't identify one. The request's node key, auth key
//! or login does. The endpoints then verify it as usual, so a wrong choice grants nothing.

use super::ClientMachine;
use super::auth_key::AuthKey;
use super::register::auth_id;
use super::register_error::refusal;
use axum::Router;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use http::{Request, StatusCode};
use quorumscale_cluster::Cluster;
use quorumscale_cluster::tailnets::Opener;
use quorumscale_state::joining::stale_maps;
#[allow(clippy::disallowed_types, reason = "selects the tailnet of a request")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::tailnets::{Claim, split_login_path};
use quorumscale_state::{State, TailnetId, restoration};
use quorumscale_tailcfg::{AuthKeyText, NodeKey};
use quorumscale_util::json_size;
use serde::Deserialize;
use std::sync::Arc;
use tower::ServiceExt;

const REGISTER: &str = "/machine/register";

pub(crate) struct Dispatcher {
    pub cluster: Cluster,
    pub default: Router,
    pub hosted: Option<Opener<Router>>,
}

/// The fields that identify a request's tailnet.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Hints {
    node_key: Option<NodeKey>,
    old_node_key: Option<NodeKey>,
    auth: Option<Auth>,
    followup: Option<String>,
    /// The client's system policy: a name, or `required:NAME`.
    tailnet: Option<String>,
    /// The name in the client's login address.
    #[serde(skip)]
    address: Option<String>,
    /// The only hosted tailnet in which the machine has a node, which a former address must have named.
    #[serde(skip)]
    home: Option<TailnetId>,
}

#[derive(Deserialize)]
struct Auth {
    #[serde(rename = "AuthKey", default)]
    key: String,
}

impl Dispatcher {
    pub fn handle(self: &Arc<Self>, peer: ClientMachine, mut request: Request<Bytes>) -> BoxFuture<'static, Response> {
        self.cluster.observe_client(peer.ip);
        let address = take_address(&mut request);
        if let Err(error) = json_size::check(request.body(), super::request_limiter::max_values(request.uri().path())) {
            return std::future::ready((StatusCode::PAYLOAD_TOO_LARGE, format!("{error}\n")).into_response()).boxed();
        }
        if address.is_some() || self.hosted.is_some() && self.cluster.view().has_hosted() {
            return self.clone().route(peer, address, request).boxed();
        }
        self.default.clone().oneshot(request.map(Body::from)).map(|Ok(response)| response).boxed()
    }

    async fn route(self: Arc<Self>, peer: ClientMachine, address: Option<String>, request: Request<Bytes>) -> Response {
        let path = request.uri().path();
        let own: Vec<_> = self.cluster.view().tailnets_of_machine(&peer.machine_key).collect();
        if path.starts_with("/machine/ping/") || path.starts_with("/machine/c2n/") {
            return self.first_found(&own, request).await;
        }
        let in_path = path.strip_prefix("/machine/ssh/").and_then(|rest| rest.rsplit('/').next()?.parse().ok());
        if let Some(node) = in_path {
            return self.call(TailnetId::owning(node), request).await;
        }
        let address = address.filter(|_| path == REGISTER);
        let hosted: Vec<_> = own.iter().copied().filter(|id| !id.is_default()).collect();
        let home = hosted.first().copied().filter(|_| hosted.len() == 1 && address.is_some());
        let hints = Hints { address, home, ..serde_json::from_slice(request.body()).unwrap_or_default() };
        let known = hints.tailnet(&self.cluster.view()).or_else(|| hints.former_tailnet(&self.cluster.view(), &peer));
        if let Some(problem) = hints.violation(&self.cluster.view(), known) {
            return refusal(&problem);
        }
        let first = match known {
            Some(id) if hints.followup.as_deref().is_none_or(str::is_empty) => return self.call(id, request).await,
            Some(id) => id,
            None if path == REGISTER => hints.suggestion(&self.cluster.view()),
            None => {
                // A restored tailnet asks the client to log in again.
                let view = self.cluster.view();
                let is_restored = |id: &&TailnetId| view.of_tailnet(**id).and_then(restoration::latest).is_some();
                own.iter().find(is_restored).or(own.first()).copied().unwrap_or(TailnetId::DEFAULT)
            }
        };
        // The endpoint consults the leader about an unknown key, and a pending login can move while it waits.
        let response = self.call(first, request.clone()).await;
        let view = self.cluster.view();
        match hints.tailnet(&view).filter(|id| *id != first) {
            None => response,
            Some(id) => match hints.violation(&view, Some(id)) {
                Some(problem) => refusal(&problem),
                None => self.call(id, request).await,
            },
        }
    }

    /// Delivers a client's response to the tailnet that is waiting for it.
    async fn first_found(&self, tailnets: &[TailnetId], request: Request<Bytes>) -> Response {
        for id in tailnets {
            let response = self.call(*id, request.clone()).await;
            if response.status() != StatusCode::NOT_FOUND {
                return response;
            }
        }
        StatusCode::NOT_FOUND.into_response()
    }

    async fn call(&self, id: TailnetId, request: Request<Bytes>) -> Response {
        let hosted = match self.hosted.as_ref().filter(|_| !id.is_default()) {
            Some(open) => open(id).await,
            None => None,
        };
        let Ok(response) = hosted.unwrap_or_else(|| self.default.clone()).oneshot(request.map(Body::from)).await;
        response
    }
}

/// Removes a tailnet's login address from the request's path, and returns the tailnet's name.
fn take_address(request: &mut Request<Bytes>) -> Option<String> {
    let (name, rest) = split_login_path(request.uri().path())?;
    let (name, mut parts) = (name.to_owned(), request.uri().clone().into_parts());
    parts.path_and_query = Some(rest.parse().ok()?);
    *request.uri_mut() = parts.try_into().ok()?;
    Some(name)
}

impl Hints {
    /// Returns the tailnet that has the node, the auth key or the login.
    fn tailnet(&self, view: &State) -> Option<TailnetId> {
        let of_key = || {
            let key = AuthKey::parse(&AuthKeyText::new(self.auth.as_ref()?.key.clone())).ok()?;
            let claimant = |key: &AuthKey| view.claimant(&Claim::AuthKey(key.prefix.clone()));
            claimant(&key).or_else(|| claimant(&key.as_migrated()?))
        };
        let of_login = || view.claimant(&Claim::Request(auth_id(self.followup.as_deref()?)?));
        self.node_key.and_then(|key| view.claimant(&Claim::NodeKey(key))).or_else(of_key).or_else(of_login)
    }

    /// Returns the tailnet that has yet to notify the client of its node's deletion.
    fn former_tailnet(&self, view: &State, peer: &ClientMachine) -> Option<TailnetId> {
        let key = self.node_key?;
        let has_key = |state: &&State| stale_maps::of_client(state, &peer.machine_key, &key).is_some();
        view.all_tailnets().find(has_key).filter(|state| state.is_active()).map(State::tailnet_id)
    }

    /// Returns the tailnet in which a new login starts.
    fn suggestion(&self, view: &State) -> TailnetId {
        let names = [self.required(), self.address.as_deref(), self.tailnet.as_deref()];
        let named = names.into_iter().flatten().find_map(|name| view.find_for_login(name));
        named.or_else(|| self.previous(view)).unwrap_or(TailnetId::DEFAULT)
    }

    /// Returns the tailnet of the node that is logging in again.
    fn previous(&self, view: &State) -> Option<TailnetId> {
        // A node of a deleted tailnet has to be able to join another.
        let exists = |id: &TailnetId| view.of_tailnet(*id).is_some_and(|state| state.purge_time().is_none());
        self.old_node_key.and_then(|key| view.claimant(&Claim::NodeKey(key))).or(self.home).filter(exists)
    }

    fn is_registered(&self, view: &State) -> bool {
        self.node_key.is_some_and(|key| view.locate_node(&key).is_some())
    }

    /// Returns the refusal if the client may not use this tailnet.
    fn violation(&self, view: &State, tailnet: Option<TailnetId>) -> Option<String> {
        self.policy_violation(view, tailnet).or_else(|| self.wrong_address(view, tailnet))
    }

    /// An unknown address keeps working for any client that identifies its tailnet in another way.
    fn wrong_address(&self, view: &State, tailnet: Option<TailnetId>) -> Option<String> {
        let name = self.address.as_deref().filter(|_| !self.is_registered(view))?;
        let problem = match (view.find_for_login(name), tailnet) {
            (None, None) if self.previous(view).is_none() => "this server doesn't have it",
            (Some(named), Some(id)) if named != id && self.auth.is_some() => "the auth key is for another one",
            _ => return None,
        };
        Some(format!(
            "the login server names the tailnet {name:.64}, but {problem}: ask an admin for the right address"
        ))
    }

    fn required(&self) -> Option<&str> {
        self.tailnet.as_deref()?.strip_prefix("required:")
    }

    /// Returns the refusal if the client's system policy doesn't allow its tailnet. Clients don't check this.
    fn policy_violation(&self, view: &State, tailnet: Option<TailnetId>) -> Option<String> {
        let name = self.required()?;
        let problem = match view.find_for_login(name) {
            // Such a value had no effect while the cluster had only one tailnet.
            None if self.is_registered(view) => return None,
            None => "this server doesn't have it",
            Some(required) if tailnet.is_none_or(|id| id == required) => return None,
            Some(_) => "this login or key is for another one",
        };
        Some(format!("this machine's system policy requires the tailnet {name:.64}, but {problem}: ask an admin"))
    }
}
