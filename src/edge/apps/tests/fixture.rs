//! A proxy with one application, and clients that reach it over TLS.

use super::target::Targets;
use crate::{
    ANONYMOUS_PER_MINUTE, Arrival, Entrance, Environment, Gate, MAX_STALENESS, Proxy, Verdict, Visit, Visitor,
};
use bytes::Bytes;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorumscale_certificates::served_certificate::ServedCertificate;
use quorumscale_cluster::Cluster;
use quorumscale_config::FunnelLimits;
use quorumscale_limits::SourceNetwork;
use quorumscale_state::apps::{self, App, AppEdit, AppSpec, PutApp, Target};
use quorumscale_state::{Allocation, Command, NodeId, Owner, Registration, SecretHash, Settings, State, Time, UserId};
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use quorumscale_util::tls::{self, TrustStore};
use rustls::sign::CertifiedKey;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::sync::{CancellationToken, DropGuard};

pub const DOMAIN: &str = "wiki.example.com";
/// The ports of the two targets.
pub const PRIMARY: u16 = 80;
pub const STANDBY: u16 = 81;
/// Allows a user 4 open requests, and an anonymous address 2.
const LIMITS: FunnelLimits = FunnelLimits { total: 100, per_node: 100, per_address: 2 };

pub struct Fixture {
    pub cluster: Cluster,
    pub proxy: Proxy,
    pub targets: Arc<Targets>,
    pub ann: Arc<Ann>,
    /// The certificate of the application, which targets can use too.
    pub certificate: (Arc<ServedCertificate>, String),
    /// The address of the next connection's visitor.
    pub address: IpAddr,
    /// The users whom connections have reported to the ingress.
    pub sign_ins: Arc<Mutex<Vec<UserId>>>,
    entrance: Entrance,
    _stop: DropGuard,
}

/// The user of every request outside `/public`.
#[derive(Default)]
pub struct Ann {
    pub is_revoked: AtomicBool,
}

struct AnnsGate(Arc<Ann>);

impl Gate for AnnsGate {
    fn check(&self, _: Visit<'_>, request: &mut Parts) -> Verdict {
        if request.uri.path().starts_with("/public") {
            return Verdict::Forward(None);
        }
        if self.0.is_revoked.load(Ordering::Relaxed) {
            return Verdict::Refuse(UserId(1), Response::builder().status(403).body(Bytes::new()).unwrap());
        }
        request.headers.insert("remote-user", HeaderValue::from_static("ann"));
        let visitor: Arc<dyn Visitor> = self.0.clone();
        Verdict::Forward(Some(visitor))
    }

    fn filter_response(&self, headers: &mut HeaderMap) {
        headers.insert("filtered", HeaderValue::from_static("yes"));
    }
}

impl Visitor for Ann {
    fn user(&self) -> UserId {
        UserId(1)
    }

    fn is_admitted(&self, _: &State, _: &App, _: Time) -> bool {
        !self.is_revoked.load(Ordering::Relaxed)
    }
}

impl Fixture {
    pub async fn new() -> Self {
        Self::with(|_| {}).await
    }

    pub async fn with(change: impl FnOnce(&mut Environment)) -> Self {
        let (cluster, targets, ann) = (cluster().await, Arc::<Targets>::default(), Arc::<Ann>::default());
        let mut env = Environment {
            cluster: cluster.clone(),
            dial: targets.clone().dialer(),
            limits: LIMITS,
            idle_timeout: Duration::from_secs(600),
            max_staleness: MAX_STALENESS,
            anonymous_per_minute: ANONYMOUS_PER_MINUTE,
        };
        change(&mut env);
        let (stop, certificate) = (CancellationToken::new(), certificate());
        let proxy = Proxy::start(env, &stop);
        let entrance = proxy.entrance(Arc::new(AnnsGate(ann.clone())), certificate.0.clone());
        cluster.linearizable().await.unwrap();
        let (address, sign_ins) = (IpAddr::from([192, 0, 2, 7]), Arc::default());
        Self { cluster, proxy, targets, ann, certificate, address, sign_ins, entrance, _stop: stop.drop_guard() }
    }

    pub fn app(&self) -> Arc<App> {
        apps::by_name(&self.cluster.view(), "wiki").unwrap().clone()
    }

    pub async fn edit(&self, change: impl FnOnce(&mut AppSpec)) {
        let App { name, mut spec, version, .. } = App::clone(&self.app());
        change(&mut spec);
        let put = PutApp { name, spec, replaces: Some(version), policy: None };
        self.cluster.write(Command::App(AppEdit::Put(Box::new(put)))).await.unwrap();
    }

    /// Opens a connection that offers only this protocol.
    pub async fn connect(&self, protocol: &str) -> io::Result<TlsStream<TcpStream>> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let near = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, address) = (listener.accept().await.unwrap().0, self.address);
        near.set_nodelay(true).and(stream.set_nodelay(true)).unwrap();
        let source = Some(SourceNetwork::of(address));
        let sign_ins = self.sign_ins.clone();
        let on_sign_in = Box::new(move |user| crate::lock(&sign_ins).push(user));
        let (hello, app) = (Vec::new(), self.app().id);
        tokio::spawn(self.entrance.serve(Arrival { stream, hello, app, address, source, on_sign_in }));
        let mut config = TrustStore::only(&self.certificate.1).unwrap().client_config();
        config.alpn_protocols = vec![protocol.as_bytes().to_vec()];
        TlsConnector::from(Arc::new(config)).connect(DOMAIN.try_into().unwrap(), near).await
    }

    /// Sends an HTTP/1.1 message, whose lines end with `\n`.
    pub async fn send(&self, message: &str) -> TlsStream<TcpStream> {
        let mut stream = self.connect("http/1.1").await.unwrap();
        write(&mut stream, &message.replace('\n', "\r\n")).await;
        stream
    }

    /// Sends an HTTP/1.1 request without a body, and returns the response.
    pub async fn fetch(&self, head: &str) -> String {
        rest(self.send(&format!("{head}\nConnection: close\n\n")).await).await
    }

    pub async fn http2(&self) -> Http2 {
        self.http2_with_window(1 << 20).await
    }

    /// Opens a connection that accepts this many unread bytes of each response.
    pub async fn http2_with_window(&self, window: u32) -> Http2 {
        let stream = TokioIo::new(self.connect("h2").await.unwrap());
        let mut builder = http2::Builder::new(TokioExecutor::new());
        let (sender, connection) = builder.initial_stream_window_size(window).handshake(stream).await.unwrap();
        tokio::spawn(connection);
        Http2(sender)
    }
}

pub struct Http2(SendRequest<Full<Bytes>>);

impl Http2 {
    /// Repeats a request until it succeeds.
    pub async fn until_served(&mut self, path: &str) {
        in_time(async {
            while self.get(path).await.status() != 200 {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        })
        .await;
    }

    pub async fn get(&mut self, path: &str) -> Response<Incoming> {
        self.send("GET", path, &[], Bytes::new()).await
    }

    /// Returns `None` if the connection closes.
    pub async fn try_get(&mut self, path: &str) -> Option<Response<Incoming>> {
        let request = Request::get(format!("https://{DOMAIN}{path}")).body(Full::default()).unwrap();
        self.0.ready().await.ok()?;
        in_time(self.0.send_request(request)).await.ok()
    }

    pub async fn send(&mut self, method: &str, path: &str, fields: &[(&str, &str)], body: Bytes) -> Response<Incoming> {
        let mut request = Request::builder().method(method).uri(format!("https://{DOMAIN}{path}"));
        for (name, value) in fields {
            request = request.header(*name, *value);
        }
        self.0.ready().await.unwrap();
        in_time(self.0.send_request(request.body(Full::new(body)).unwrap())).await.unwrap()
    }
}

pub async fn in_time<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(30), future).await.expect("timed out")
}

pub async fn write(stream: &mut TlsStream<TcpStream>, text: &str) {
    stream.write_all(text.as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
}

/// Reads up to and including `end`.
pub async fn read_until(stream: &mut TlsStream<TcpStream>, end: &str) -> String {
    let mut text = String::new();
    while !text.ends_with(end) {
        text.push(in_time(stream.read_u8()).await.unwrap_or_else(|error| panic!("{error} after {text:?}")).into());
    }
    text
}

/// Reads until the connection closes, cleanly or not.
pub async fn rest(mut stream: TlsStream<TcpStream>) -> String {
    let mut bytes = Vec::new();
    let _ = in_time(stream.read_to_end(&mut bytes)).await;
    String::from_utf8(bytes).unwrap()
}

fn certificate() -> (Arc<ServedCertificate>, String) {
    let generated = rcgen::generate_simple_self_signed([DOMAIN.to_owned()]).unwrap();
    let key = generated.signing_key.serialize_der().try_into().unwrap();
    let served = ServedCertificate::default();
    served.set(CertifiedKey::from_der(vec![generated.cert.der().clone()], key, &tls::provider()).unwrap());
    (Arc::new(served), generated.cert.pem())
}

/// Returns a cluster in which Ann's node serves the application on two ports.
async fn cluster() -> Cluster {
    let cluster = Cluster::in_memory(Settings {
        prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
        prefix_v6: None,
        allocation: Allocation::Sequential,
        base_domain: String::new(),
        node_expiry: Duration::ZERO,
        ephemeral_timeout: Duration::ZERO,
    });
    let (display_name, email, profile_pic_url, note) = Default::default();
    let user = Command::CreateUser { name: "ann".into(), display_name, email, profile_pic_url };
    let hash = SecretHash::of("secret");
    let key = Command::CreatePreAuthKey {
        prefix: "key".into(),
        hash,
        owner: Owner::User(UserId(1)),
        reusable: false,
        ephemeral: false,
        expiration: None,
        note,
        preapproved: false,
    };
    let registration = Registration::new(MachineKey([1; 32]), NodeKey([1; 32]), Hostinfo::default(), CapVer(142));
    for command in [user, key, Command::RegisterWithKey { prefix: "key".into(), hash, registration }] {
        cluster.write(command).await.unwrap();
    }
    let view = cluster.view();
    let address = view.node(NodeId(1)).unwrap().addresses().next().unwrap();
    let targets =
        [PRIMARY, STANDBY].map(|port| Target::parse(&view, &SocketAddr::new(address, port).to_string()).unwrap());
    let spec =
        AppSpec { public_paths: vec!["/public".into()], ..AppSpec::new(DOMAIN.parse().unwrap(), targets.into()) };
    let put = PutApp { name: "wiki".parse().unwrap(), spec, replaces: None, policy: None };
    cluster.write(Command::App(AppEdit::Put(Box::new(put)))).await.unwrap();
    cluster
}
