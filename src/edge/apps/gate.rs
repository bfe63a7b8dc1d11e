//! The interface through which the proxy finds out who a visitor is, and whether a request may pass.

use bytes::Bytes;
use futures::future::BoxFuture;
use http::request::Parts;
use http::{HeaderMap, Response};
use quorumscale_state::apps::App;
use quorumscale_state::{State, Time, UserId};
use std::any::Any;
use std::net::IpAddr;
use std::sync::Arc;

/// Decides which requests reach an application.
pub trait Gate: Send + Sync + 'static {
    /// Decides on a request, and replaces its credentials with the visitor's identity.
    ///
    /// The request is for the application's domain, and its URI has only a path and a query. It has at most one `Cookie`
    /// header, and no hop-by-hop header except for a WebSocket's `Upgrade`. The proxy forwards the path as it is.
    fn check(&self, visit: Visit<'_>, request: &mut Parts) -> Verdict;

    /// Removes the headers that an application may not set from its response.
    fn filter_response(&self, headers: &mut HeaderMap);
}

/// The circumstances of a request.
pub struct Visit<'a> {
    pub state: &'a Arc<State>,
    pub app: &'a Arc<App>,
    pub client: IpAddr,
    pub now: Time,
    /// Belongs to the gate for as long as the connection is open, so that a credential is only decoded once.
    pub memo: &'a mut Option<Box<dyn Any + Send>>,
}

pub enum Verdict {
    /// Forwards the request. It has no visitor if it is anonymous, and for a public path.
    Forward(Option<Arc<dyn Visitor>>),
    /// Refuses a user, and records that in the access log.
    Refuse(UserId, Response<Bytes>),
    /// Responds in place of the application, such as with a redirect to the sign-in page.
    Respond(Response<Bytes>),
    /// Like [`Self::Respond`], for a response that has to wait for the cluster.
    RespondLater(BoxFuture<'static, Response<Bytes>>),
}

/// A user with the credential that admitted them. Requests are cheapest if a connection's requests share one `Arc`.
pub trait Visitor: Send + Sync + 'static {
    fn user(&self) -> UserId;

    /// Returns true if the credential is still valid and the user still has access. Otherwise, the proxy closes the
    /// visitor's open requests and WebSockets.
    fn is_admitted(&self, state: &State, app: &App, now: Time) -> bool;
}
