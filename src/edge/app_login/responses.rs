//! The redirects and refusals that take the place of an application's response.

use crate::credential::{Credentials, NONCE_COOKIE, set_cookie};
use crate::{Login, browser, reserved};
use bytes::Bytes;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, LOCATION, RETRY_AFTER, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS};
use http::request::Parts;
use http::{HeaderValue, Method, Response, StatusCode};
use quorumscale_apps::Visit;
use quorumscale_operations::app_sign_in::SignInRequest;
use quorumscale_state::UserId;
use quorumscale_state::apps::App;
use quorumscale_web::Page;
use std::time::Duration;

/// How long a user has to sign in.
const NONCE_LIFETIME: Duration = Duration::from_secs(60 * 60);
const NONCE_BYTES: usize = 16;

impl Login {
    /// Asks for a credential. Only navigations are redirected, because nothing else can show a sign-in page, and a
    /// redirect would drop a form's contents without notice.
    pub(crate) fn challenge(&self, app: &App, request: &Parts, credentials: &Credentials) -> Response<Bytes> {
        let mut response = if credentials.token.is_some() {
            let reason =
                format!("the token is invalid, expired, revoked, or not for {}: create a new one", app.title());
            text(StatusCode::UNAUTHORIZED, &reason)
        } else if !browser::wants_page(request) {
            let reason = format!("open {} in a browser to sign in, or send an application token", app.url());
            text(StatusCode::UNAUTHORIZED, &reason)
        } else if request.method == Method::GET {
            return self.start_sign_in(app, request, credentials);
        } else {
            let notice = Page::new("Sign in", "Sign in to continue").status(StatusCode::UNAUTHORIZED);
            page(notice.text("Your form was not sent. Sign in, and send it again.").action("/", "Sign in"))
        };
        // Git and calendar clients only send a password after a Basic challenge, but a browser would prompt for one.
        let scheme = if browser::is_browser(request) { "Bearer" } else { "Basic realm=\"Application token\"" };
        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static(scheme));
        response
    }

    /// All tabs share one nonce, so that abandoned sign-ins don't pile up cookies.
    fn start_sign_in(&self, app: &App, request: &Parts, credentials: &Credentials) -> Response<Bytes> {
        let nonce = match &credentials.nonce {
            Some(nonce) if hex::decode(nonce.as_str()).is_ok_and(|it| it.len() == NONCE_BYTES) => nonce.to_string(),
            _ => hex::encode(rand::random::<[u8; NONCE_BYTES]>()),
        };
        let location = SignInRequest::new(app, &nonce, path_of(request)).url(&self.options.server_url.get());
        let mut response = redirect(StatusCode::FOUND, &location);
        set_cookie(response.headers_mut(), NONCE_COOKIE, &nonce, NONCE_LIFETIME);
        response
    }

    /// Tells a user who has no access how to get it.
    pub(crate) fn refusal(&self, visit: &Visit<'_>, request: &Parts, user: UserId) -> Response<Bytes> {
        let (app, options) = (visit.app, &self.options);
        let name = visit.state.user(user).map_or("", |user| user.name.as_str());
        let contact = if app.spec.contact.is_empty() { "your administrator" } else { app.spec.contact.as_str() };
        if !browser::wants_page(request) {
            return text(StatusCode::FORBIDDEN, &format!("{name} has no access to {}: ask {contact}", app.title()));
        }
        let mut notice = Page::new("No access", &format!("You don't have access to {}", app.title()))
            .status(StatusCode::FORBIDDEN)
            .text(&format!("You are signed in as {name}. To get access, ask {contact}. Then reload this page."));
        let requestable = if options.has_console { options.requestable_groups.get() } else { Vec::new() };
        let groups = options.policies.in_force(visit.state).app_source_groups(visit.state, app);
        if let Some(group) = groups.iter().find(|group| requestable.contains(group)) {
            let query = form_urlencoded::Serializer::new(String::new()).append_pair("request", group).finish();
            notice = notice.action(&format!("{}/console/#/account?{query}", options.server_url), "Request access");
        }
        page(notice.link(reserved::SIGN_OUT, "Use another account"))
    }
}

/// Returns a request's path and query. The result starts with a slash, even for `OPTIONS *`.
pub fn path_of(request: &Parts) -> &str {
    request.uri.path_and_query().map(|it| it.as_str()).filter(|path| path.starts_with('/')).unwrap_or("/")
}

pub fn foreign_origin(app: &App) -> Response<Bytes> {
    let reason = format!("another site sent this request: open {}, or send an application token", app.url());
    text(StatusCode::FORBIDDEN, &reason)
}

pub fn too_many(subject: &str, wait: Duration) -> Response<Bytes> {
    let seconds = wait.as_secs() + 1;
    let reason = format!("too many {subject} from your address: try again in {seconds} seconds");
    retry_after(seconds, text(StatusCode::TOO_MANY_REQUESTS, &reason))
}

pub fn no_quorum() -> Response<Bytes> {
    retry_after(5, text(StatusCode::SERVICE_UNAVAILABLE, "too few of the servers are reachable: try again in a moment"))
}

fn retry_after(seconds: u64, mut response: Response<Bytes>) -> Response<Bytes> {
    response.headers_mut().insert(RETRY_AFTER, seconds.into());
    response
}

pub fn redirect(status: StatusCode, location: &str) -> Response<Bytes> {
    let Ok(location) = HeaderValue::from_bytes(location.as_bytes()) else {
        return text(StatusCode::BAD_REQUEST, "the URL has control characters: check the link");
    };
    let mut response = text(status, "redirecting");
    response.headers_mut().insert(LOCATION, location);
    response
}

pub fn page(page: Page) -> Response<Bytes> {
    page.render().map(Bytes::from)
}

pub fn text(status: StatusCode, text: &str) -> Response<Bytes> {
    respond(status, "text/plain; charset=utf-8", format!("{text}\n"))
}

pub fn respond(status: StatusCode, content_type: &'static str, body: String) -> Response<Bytes> {
    let mut response = Response::new(Bytes::from(body));
    *response.status_mut() = status;
    for (name, value) in
        [(CONTENT_TYPE, content_type), (CACHE_CONTROL, "no-store"), (X_CONTENT_TYPE_OPTIONS, "nosniff")]
    {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
