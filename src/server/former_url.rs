//! Keeps serving an HTTP `server_url` after the move to HTTPS, for as long as nodes use it.
//!
//! Only the client protocol is served, which has its own encryption. Browsers and API clients are redirected.

use super::listener_limiter::ListenerLimiter;
use super::{listen, sockets};
use axum::Router;
use axum::extract::Request;
use axum::response::{IntoResponse, Redirect};
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::{AcmeChallenge, Config, ServerUrl, Tls};
use quorumscale_control::ViaFormerUrl;
use quorumscale_util::boxed;
use quorumscale_util::live::Live;
use std::collections::BTreeSet;
use std::collections::btree_map::{BTreeMap, Entry};
use std::net::SocketAddr;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

const PATHS: [&str; 3] = ["/key", "/ts2021", "/health"];
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct FormerUrl {
    urls: Urls,
    router: Router,
}

#[derive(Clone)]
struct Urls {
    cluster: Cluster,
    /// The URL in the configuration file, which a stored setting overrides.
    configured: ServerUrl,
    current: Live<String>,
}

impl Urls {
    /// Returns the current URL if it is still an HTTP URL, although this replica's file has moved to HTTPS.
    fn outgoing(&self) -> Option<ServerUrl> {
        self.current.get().parse::<ServerUrl>().ok().filter(|url| !url.is_https() && self.configured.is_https())
    }

    fn has_former(&self) -> bool {
        self.cluster.view().former_urls().next().is_some()
    }
}

impl FormerUrl {
    /// `acme` handles the other requests if there is a listener for challenges, which may have the former port.
    pub fn new(
        cluster: Cluster,
        file: &Config,
        public: Router,
        acme: Option<Router>,
        server_url: Live<String>,
    ) -> Self {
        let urls = Urls { cluster, configured: file.server_url.clone(), current: server_url.clone() };
        let state = urls.clone();
        let router = Router::new().fallback(move |mut request: Request| async move {
            let path = request.uri().path();
            let is_current = state.outgoing().is_some() && !path.starts_with("/.well-known/acme-challenge/");
            let path = quorumscale_state::tailnets::split_login_path(path).map_or(path, |(_, rest)| rest);
            if is_current || (PATHS.contains(&path) && state.has_former()) {
                request.extensions_mut().insert(ViaFormerUrl);
                return public.oneshot(request).await;
            }
            if let Some(acme) = acme {
                return acme.oneshot(request).await;
            }
            let path = request.uri().path_and_query().map(|path| path.as_str()).filter(|path| path.starts_with('/'));
            Ok(Redirect::temporary(&format!("{}{}", server_url.get(), path.unwrap_or("/"))).into_response())
        });
        Self { urls, router }
    }

    pub fn is_in_use(&self) -> bool {
        self.urls.has_former() || self.urls.outgoing().is_some()
    }

    pub fn router(&self) -> Router {
        self.router.clone()
    }

    /// Listens on the former URLs' ports until the future is dropped.
    pub async fn listen(self, file: Config, limiter: ListenerLimiter) {
        let mut listeners = BTreeMap::new();
        loop {
            let mut problem = self.urls.outgoing().map(|url| format!(
                "the stored server_url is still {}. When all replicas have a certificate, run \"quorumscale settings \
                 set server_url {}\"", url.as_str(), file.server_url.as_str()));
            let ports = self.ports(&file);
            for port in listeners.keys().filter(|port| !ports.contains(port)) {
                tracing::info!("closing port {port}, because no node uses the former server_url");
            }
            listeners.retain(|port, _| ports.contains(port));
            for port in ports {
                let Entry::Vacant(entry) = listeners.entry(port) else { continue };
                let address = SocketAddr::new(file.listen_addr.ip(), port);
                match sockets::bind_tcp(address) {
                    Ok(listener) => {
                        tracing::info!("listening on {address} for the nodes that use a former server_url");
                        let stop = CancellationToken::new();
                        boxed::spawn(listen::tcp(listener.into(), None, self.router(), limiter.clone(), stop.clone()));
                        entry.insert(stop.drop_guard());
                    }
                    Err(error) => {
                        problem = Some(format!(
                            "cannot listen on {address} for the nodes that use the former server_url ({error}): free \
                             that port, or forward it to listen_addr"
                        ));
                    }
                }
            }
            self.urls.cluster.report(Concern::FormerUrl, problem);
            self.urls.cluster.metronome().tick(CHECK_INTERVAL).await;
        }
    }

    /// Returns the former ports that no other listener has. Behind a proxy, the ports in URLs belong to the proxy.
    fn ports(&self, file: &Config) -> BTreeSet<u16> {
        let (port_of, own) = (|url: &str| url.parse::<ServerUrl>().ok().map(|url| url.port()), file.listen_addr.port());
        let outgoing = self.urls.outgoing();
        let https_port =
            if outgoing.is_some() { Some(file.server_url.port()) } else { port_of(&self.urls.current.get()) };
        let Some(tls) = file.tls.as_ref().filter(|_| https_port == Some(own)) else { return BTreeSet::new() };
        let mut ports: BTreeSet<_> = self.urls.cluster.view().former_urls().filter_map(port_of).collect();
        ports.extend(outgoing.map(|url| url.port()));
        ports.remove(&own);
        if let Tls::Acme(rules) = tls
            && let AcmeChallenge::Http(address) = rules.challenge
        {
            ports.remove(&address.port());
        }
        ports
    }
}
