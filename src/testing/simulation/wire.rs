//! The two ends of a call between simulated replicas, which tonic uses instead of a connection.
//! Messages are encoded, checked and decoded as in production.

use super::net::{CallId, Lane, MachineId, Message, Net};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body_util::BodyExt;
use hyper::body::Frame;
use quorumscale_cluster::testing::{self, CallResult, ConnectObserver, Connection, Credentials, SimulatedReplica};
use quorumscale_state::ReplicaId;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::sync::{mpsc, oneshot};
use tokio::task::AbortHandle;
use tonic::body::Body;

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// A simulated connection to one replica.
struct SimConnection {
    net: Net,
    from: MachineId,
    to: MachineId,
    on_connect: ConnectObserver,
}

/// Creates the connections of one machine.
pub struct Dialer {
    pub net: Net,
    pub from: MachineId,
    /// This machine's own address.
    pub address: String,
}

impl testing::Dialer for Dialer {
    /// Connects to a replica. Addresses have the form `rN:S`, where N is the number of the machine and S that of its
    /// subnet. Other subnets are unreachable.
    fn dial(&self, target: ReplicaId, address: &str, observer: ConnectObserver) -> Arc<dyn Connection> {
        const NO_MACHINE: MachineId = 0;
        let (host, subnet) = address.split_once(':').unwrap_or_default();
        let to = match self.address.ends_with(&format!(":{subnet}")) {
            true => host.trim_start_matches('r').parse().unwrap_or(target.0),
            false => NO_MACHINE,
        };
        Arc::new(SimConnection { net: self.net.clone(), from: self.from, to, on_connect: observer })
    }
}

impl Connection for SimConnection {
    fn call(&self, request: http::Request<Body>) -> BoxFuture<'static, CallResult> {
        let (parts, body) = request.into_parts();
        let (head, response_head) = oneshot::channel();
        let (frames, arriving) = mpsc::unbounded_channel();
        let end = ClientEnd { head: Some(head), body: frames, on_connect: self.on_connect.clone() };
        let call = self.net.begin(self.from, self.to, parts, end);
        let upload = tokio::spawn(pump(self.net.clone(), call, Lane::ToServer, body)).abort_handle();
        let open = CallGuard { net: self.net.clone(), call, upload };
        async move {
            let parts = response_head.await.unwrap_or_else(|_| Err(broken().into()))?;
            Ok(http::Response::from_parts(parts, Body::new(IncomingBody { frames: arriving, _open: Some(open) })))
        }
        .boxed()
    }
}

/// Returns the status for a call that ended without a response.
pub fn broken() -> tonic::Status {
    tonic::Status::unknown("the connection broke")
}

/// Sends the frames of a body as they arrive.
async fn pump(net: Net, call: CallId, lane: Lane, mut body: Body) {
    while let Some(frame) = body.frame().await {
        match frame {
            Ok(frame) => net.send(call, lane, Message::Frame(frame)),
            Err(_) => return net.send(call, lane, Message::Reset),
        }
    }
    net.send(call, lane, Message::End);
}

/// Cancels the call when it is dropped.
struct CallGuard {
    net: Net,
    call: CallId,
    upload: AbortHandle,
}

impl Drop for CallGuard {
    fn drop(&mut self) {
        self.upload.abort();
        self.net.hang_up(self.call);
    }
}

/// The caller's end of a call.
pub struct ClientEnd {
    pub head: Option<oneshot::Sender<Result<http::response::Parts, BoxError>>>,
    pub body: mpsc::UnboundedSender<Result<Frame<Bytes>, tonic::Status>>,
    pub on_connect: ConnectObserver,
}

impl ClientEnd {
    /// Fails the call before anything was sent.
    pub fn fail_to_connect(&mut self, error: io::Error) {
        (self.on_connect)(Some(&error));
        if let Some(head) = self.head.take() {
            let _ = head.send(Err(tonic::ConnectError(error.into()).into()));
        }
    }

    /// Fails the call after it may have been partly or fully processed.
    pub fn fail(&mut self) {
        match self.head.take() {
            Some(head) => drop(head.send(Err(broken().into()))),
            None => drop(self.body.send(Err(broken()))),
        }
    }
}

/// The server's end of a call.
pub struct ServerEnd {
    pub body: mpsc::UnboundedSender<Result<Frame<Bytes>, tonic::Status>>,
    task: AbortHandle,
}

impl ServerEnd {
    pub fn fail(&self) {
        let _ = self.body.send(Err(broken()));
        self.task.abort();
    }
}

/// A body whose frames arrive over the network.
struct IncomingBody {
    frames: mpsc::UnboundedReceiver<Result<Frame<Bytes>, tonic::Status>>,
    _open: Option<CallGuard>,
}

impl hyper::body::Body for IncomingBody {
    type Data = Bytes;
    type Error = tonic::Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, tonic::Status>>> {
        self.frames.poll_recv(context)
    }
}

/// The port on which a replica receives calls from its peers.
#[derive(Clone)]
pub struct Port {
    pub replica: SimulatedReplica,
    pub net: Net,
    pub runtime: tokio::runtime::Handle,
}

impl Port {
    /// Accepts a call from the peer with these credentials.
    pub fn accept(&self, call: CallId, parts: http::request::Parts, caller: Credentials) -> ServerEnd {
        let (body, frames) = mpsc::unbounded_channel();
        let request = http::Request::from_parts(parts, Body::new(IncomingBody { frames, _open: None }));
        let (replica, net) = (self.replica.clone(), self.net.clone());
        let task = self.runtime.spawn(async move {
            let (parts, body) = replica.serve(request, caller).await.into_parts();
            net.send(call, Lane::ToClient, Message::Response(Box::new(parts)));
            pump(net, call, Lane::ToClient, body).await;
        });
        ServerEnd { body, task: task.abort_handle() }
    }
}
