//! The paths that the ingress serves itself on each application's domain.

use crate::credential::{Credentials, NONCE_COOKIE, SESSION_COOKIE, set_cookie};
use crate::responses::{self, page, redirect};
use crate::{Login, browser, identity};
use bytes::Bytes;
use http::request::Parts;
use http::{Method, Response, StatusCode};
use quorumscale_apps::{Verdict, Visit};
use quorumscale_limits::SourceNetwork;
use quorumscale_operations::app_sign_in::{CALLBACK_PATH, Redeemed, url_at};
use quorumscale_operations::session::{self, SESSION_LIFETIME};
use quorumscale_state::apps::App;
use quorumscale_util::work::count_refusal;
use quorumscale_web::Page;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

pub const ROOT: &str = "/.quorumscale/";
pub const SIGN_OUT: &str = "/.quorumscale/signout";
const FAILED: &str = "/.quorumscale/failed";
const KEYS: &str = "/.quorumscale/jwks.json";

impl Login {
    pub(crate) fn serve_reserved(&self, visit: &Visit<'_>, request: &Parts, credentials: &Credentials) -> Verdict {
        let app: &App = visit.app;
        let is_read = request.method == Method::GET || request.method == Method::HEAD;
        Verdict::Respond(match (request.uri.path(), is_read) {
            (CALLBACK_PATH, true) => self.callback(visit, request, credentials),
            (FAILED, true) => page(failed(app)),
            (KEYS, true) => {
                let keys = json!({"keys": [identity::signing_key(&self.options.cluster, app).public_jwk()]});
                responses::respond(StatusCode::OK, "application/json", keys.to_string())
            }
            (SIGN_OUT, true) => page(confirm_sign_out(app)),
            (SIGN_OUT, false) if browser::is_foreign_write(request, app) => responses::foreign_origin(app),
            (SIGN_OUT, false) if request.method == Method::POST => return self.sign_out(visit, credentials),
            _ => responses::text(StatusCode::NOT_FOUND, "this page does not exist"),
        })
    }

    fn over_limit(&self, visit: &Visit<'_>) -> Option<Response<Bytes>> {
        let wait = self.sign_ins.try_spend(SourceNetwork::of(visit.client)).err()?;
        count_refusal("application sign-ins");
        Some(responses::too_many("sign-ins", wait))
    }

    /// Exchanges a code for a cookie. A valid code is always redirected, even over the limit, so that it doesn't stay in
    /// the address bar, where the person who started the sign-in could ask for it.
    fn callback(&self, visit: &Visit<'_>, request: &Parts, credentials: &Credentials) -> Response<Bytes> {
        let query = request.uri.query().unwrap_or_default();
        let code = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "code").unwrap_or_default().1;
        let nonce = credentials.nonce.as_ref().map(|nonce| nonce.as_str());
        let go_to = |path: &str| redirect(StatusCode::FOUND, &url_at(visit.app, path));
        match self.tickets.redeem(visit.app, &code, nonce, visit.now) {
            Some(Redeemed { path, cookie: Some(cookie) }) => {
                let mut response = go_to(&path);
                set_cookie(response.headers_mut(), SESSION_COOKIE, &cookie, SESSION_LIFETIME);
                set_cookie(response.headers_mut(), NONCE_COOKIE, "", Duration::ZERO);
                response
            }
            // Another tab has replaced or used the nonce. The browser keeps cookies, so starting over cannot loop.
            Some(Redeemed { path, .. }) if nonce.is_some() || credentials.cookie.is_some() => go_to(&path),
            Some(_) => go_to(FAILED),
            None => self.over_limit(visit).unwrap_or_else(|| go_to(FAILED)),
        }
    }

    /// Ends the user's sessions. Deleting only the cookie would sign the user in again at once.
    fn sign_out(&self, visit: &Visit<'_>, credentials: &Credentials) -> Verdict {
        if let Some(response) = self.over_limit(visit) {
            return Verdict::Respond(response);
        }
        let id = credentials.cookie.as_ref().and_then(|cookie| self.tickets.session(visit.app, cookie));
        let (cluster, app, client) = (self.options.cluster.clone(), Arc::clone(visit.app), visit.client);
        Verdict::RespondLater(Box::pin(async move {
            let Some(id) = id else {
                let text = format!("This browser is not signed in to {}.", app.title());
                return page(Page::new("Sign out", "Not signed in").text(&text).action("/", "Sign in"));
            };
            if session::sign_out_everywhere(&cluster, &id, client).await.is_err() {
                return responses::no_quorum();
            }
            let mut response = page(Page::new("Sign out", "You are signed out").action("/", "Sign in again"));
            set_cookie(response.headers_mut(), SESSION_COOKIE, "", Duration::ZERO);
            response
        }))
    }
}

fn confirm_sign_out(app: &App) -> Page {
    Page::new("Sign out", "Sign out?")
        .text(&format!(
            "This signs you out of {}, your other applications and the console, in every browser.",
            app.title()
        ))
        .form(SIGN_OUT, ("confirm", "yes"), "Sign out")
        .link("/", "Go back")
}

fn failed(app: &App) -> Page {
    Page::new("Sign in", "The sign-in did not finish")
        .status(StatusCode::BAD_REQUEST)
        .text(&format!("It took too long, began in another browser, or cookies are blocked for {}.", app.spec.domain))
        .action("/", "Try again")
}
