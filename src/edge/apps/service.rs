//! Decides on each request of a visitor's connection.

use crate::backlog::Backlog;
use crate::body::{ResponseBody, VisitorBody};
use crate::forward::Exchange;
use crate::headers::{self, X_FORWARDED_FOR, X_FORWARDED_HOST, X_FORWARDED_PROTO, X_REAL_IP};
use crate::leases::{Lease, OpenRequest};
use crate::meters::Outcome;
use crate::rejection::Rejection;
use crate::{Gate, OnSignIn, Shared, Verdict, Visit, Visitor};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use http::request::Parts;
use http::{HeaderValue, Method, Request, Response, StatusCode, Version, header};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use quorumscale_limits::SourceNetwork;
use quorumscale_log_stream::AccessEntry;
use quorumscale_state::apps::{self, App};
use quorumscale_state::{State, Time, UserId};
use std::any::Any;
use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::future::{pending, ready};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How often a connection offers the same visit to the access log, which has a lock.
const LOG_INTERVAL: Duration = Duration::from_secs(30);

pub type Responding = BoxFuture<'static, Result<Response<ResponseBody>, Infallible>>;

/// The visitor's end of a connection.
pub struct Client {
    pub app: u64,
    pub address: IpAddr,
    pub source: Option<SourceNetwork>,
    /// Closes the connection at once.
    pub close: CancellationToken,
    /// Closes the connection after its open requests.
    pub drain: CancellationToken,
}

pub struct ConnectionService {
    shared: Arc<Shared>,
    gate: Arc<dyn Gate>,
    client: Client,
    address_header: HeaderValue,
    backlog: Arc<Backlog>,
    cache: RefCell<Cache>,
    on_sign_in: Cell<Option<OnSignIn>>,
    /// Set once the address has had too many rejections. Requests that were already received still arrive.
    is_cut_off: Cell<bool>,
}

/// The results that the next request can probably reuse.
#[derive(Default)]
struct Cache {
    memo: Option<Box<dyn Any + Send>>,
    lease: Option<Arc<Lease>>,
    /// The user, whether they were allowed, and the time.
    logged: Option<(UserId, bool, Time)>,
}

/// Prepares a response for the request that it answers.
#[derive(Clone)]
struct Responder {
    is_head: bool,
    version: Version,
    backlog: Arc<Backlog>,
}

impl hyper::service::Service<Request<Incoming>> for ConnectionService {
    type Response = Response<ResponseBody>;
    type Error = Infallible;
    type Future = Responding;

    fn call(&self, request: Request<Incoming>) -> Responding {
        self.respond(request.map(VisitorBody::Http1))
    }
}

impl ConnectionService {
    pub fn new(shared: Arc<Shared>, gate: Arc<dyn Gate>, client: Client, on_sign_in: OnSignIn) -> Self {
        let address_header = HeaderValue::try_from(client.address.to_string()).expect("an address should be ASCII");
        let backlog = Backlog::new(shared.unsent.clone(), shared.env.limits.total, client.close.clone());
        let (cache, on_sign_in) = (RefCell::default(), Cell::new(Some(on_sign_in)));
        Self { shared, gate, client, address_header, backlog, cache, on_sign_in, is_cut_off: Cell::new(false) }
    }

    pub fn respond(&self, request: Request<VisitorBody>) -> Responding {
        if self.is_cut_off.get() {
            return pending().boxed();
        }
        let (is_head, version) = (request.method() == Method::HEAD, request.version());
        let responder = Responder { is_head, version, backlog: self.backlog.clone() };
        self.handle(request, responder.clone()).unwrap_or_else(|rejection| {
            if !self.shared.tolerates(self.client.source) {
                self.is_cut_off.set(true);
                self.client.close.cancel();
            }
            ready(Ok(responder.own(rejection.respond()))).boxed()
        })
    }

    fn handle(&self, request: Request<VisitorBody>, responder: Responder) -> Result<Responding, Rejection> {
        let cluster = &self.shared.env.cluster;
        if !cluster.is_fresh(self.shared.env.max_staleness) {
            // A new connection may reach another replica.
            self.client.drain.cancel();
            return Err(Rejection::NoQuorum);
        }
        let (state, now) = (cluster.view(), cluster.now());
        let app = apps::get(&state, self.client.app).ok_or(Rejection::Misdirected)?;
        let (mut head, body) = request.into_parts();
        headers::check_target(&mut head, app.spec.domain.as_str())?;
        headers::check_lists(&head)?;
        let is_websocket = headers::is_websocket_handshake(&head) && body.has_ended();
        let upgrade = head.extensions.remove::<OnUpgrade>().filter(|_| is_websocket);
        headers::clean_request(&mut head.headers);
        if upgrade.is_some() {
            head.headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
        }

        let verdict = {
            let mut cache = self.cache.borrow_mut();
            self.gate
                .check(Visit { state: &state, app, client: self.client.address, now, memo: &mut cache.memo }, &mut head)
        };
        if let Verdict::Refuse(user, _) = &verdict {
            self.log(&state, app, &head, (*user, false, now));
        }
        if let Some(source) = self.client.source.filter(|_| !matches!(verdict, Verdict::Forward(Some(_)))) {
            self.shared.anonymous_requests.try_spend(source).map_err(|_| Rejection::TooManyRequests)?;
        }
        let (outcome, response) = match verdict {
            Verdict::Forward(visitor) => {
                if let Some(visitor) = &visitor {
                    self.log(&state, app, &head, (visitor.user(), true, now));
                    if let Some(report) = self.on_sign_in.take() {
                        report(visitor.user());
                    }
                }
                let request = self.open_request(app, visitor).ok_or(Rejection::TooManyRequests)?;
                let exchange = self.prepare(app, &mut head, request, upgrade)?;
                return Ok(exchange.run(head, body).map(move |result| Ok(responder.forwarded(result))).boxed());
            }
            Verdict::Refuse(_, response) => (Outcome::Denied, ready(response).boxed()),
            Verdict::Respond(response) => (Outcome::SignIn, ready(response).boxed()),
            Verdict::RespondLater(response) => (Outcome::SignIn, response),
        };
        outcome.record();
        Ok(response.map(move |response| Ok(responder.own(response))).boxed())
    }

    fn open_request(&self, app: &Arc<App>, visitor: Option<Arc<dyn Visitor>>) -> Option<Arc<OpenRequest>> {
        let mut cache = self.cache.borrow_mut();
        cache.lease.take_if(|lease| !lease.covers(app, visitor.as_ref()));
        let leases = &self.shared.leases;
        leases.open_request(cache.lease.get_or_insert_with(|| leases.create(&self.client, app, visitor)))
    }

    /// Adds the proxy's headers to a request that the gate has admitted.
    fn prepare(
        &self,
        app: &App,
        head: &mut Parts,
        request: Arc<OpenRequest>,
        upgrade: Option<OnUpgrade>,
    ) -> Result<Exchange, Rejection> {
        let upstream = self.shared.upstreams.get(app).ok_or(Rejection::Misdirected)?;
        let headers = &mut head.headers;
        headers.insert(header::HOST, upstream.host.clone());
        headers.insert(X_FORWARDED_FOR, self.address_header.clone());
        headers.insert(X_REAL_IP, self.address_header.clone());
        headers.insert(X_FORWARDED_HOST, upstream.domain.clone());
        headers.insert(X_FORWARDED_PROTO, HeaderValue::from_static("https"));
        if upgrade.is_some() {
            headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
        }
        Ok(Exchange { gate: self.gate.clone(), upstream, request, upgrade })
    }

    fn log(&self, state: &State, app: &App, head: &Parts, (user, allowed, now): (UserId, bool, Time)) {
        let mut cache = self.cache.borrow_mut();
        let is_recent = |(logged_user, logged_allowed, time): (UserId, bool, Time)| {
            (logged_user, logged_allowed) == (user, allowed) && (time..time + LOG_INTERVAL).contains(&now)
        };
        if cache.logged.is_some_and(is_recent) {
            return;
        }
        cache.logged = Some((user, allowed, now));
        self.shared.access_log.record(AccessEntry {
            time: now,
            app_id: app.id,
            app: app.name.label().into(),
            user_id: user,
            user: state.user(user).map(|user| user.name.clone()).unwrap_or_default(),
            address: self.client.address,
            method: head.method.to_string(),
            // The query can contain secrets, such as a sign-in code.
            path: head.uri.path().into(),
            allowed,
        });
    }
}

impl Responder {
    /// Converts a response that doesn't come from a target. h2 would also send its body for `HEAD`.
    fn own(&self, response: Response<Bytes>) -> Response<ResponseBody> {
        let convert = |bytes| ResponseBody::own(if self.is_head { Bytes::new() } else { bytes }, self.backlog.add());
        let mut response = response.map(convert);
        headers::clean_response(response.headers_mut());
        self.finish(response)
    }

    fn forwarded(&self, result: Result<Response<ResponseBody>, Rejection>) -> Response<ResponseBody> {
        result.map_or_else(|it| self.own(it.respond()), |response| self.finish(response))
    }

    fn finish(&self, mut response: Response<ResponseBody>) -> Response<ResponseBody> {
        let is_bodiless = matches!(response.status(), StatusCode::NO_CONTENT | StatusCode::NOT_MODIFIED);
        // Some clients would compare the length with the empty chunk that follows the head.
        if is_bodiless && self.version == Version::HTTP_2 {
            response.headers_mut().remove(header::CONTENT_LENGTH);
        }
        response
    }
}
