//! Streams change notifications, so that clients such as the console do not have to poll.

use crate::gateway::TailnetApi;
use crate::rest::problem::ApiError;
use crate::types::ChangeEvent;
use axum::body::{Body, Bytes};
use axum::extract::Extension;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::{ErrorKind, OperationError};
use quorumscale_admin::task;
use quorumscale_cluster::{Cluster, FeedEvent, Subscription};
use quorumscale_state::{Actor, Batch, Change, NodeId, Origin, Owner, State as View, UserId};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout};

/// Changes within this window are merged into one event, since people cannot read updates any faster.
const DEBOUNCE: Duration = Duration::from_millis(250);

/// The interval between empty events, which let a client detect a dead replica.
const KEEP_ALIVE: Duration = Duration::from_secs(10);

/// The maximum number of node IDs in an event. Beyond that, the event only reports that many nodes changed.
const MAX_NODES: usize = 100;

/// The maximum number of open streams per replica. Each needs a task and a change subscription.
const MAX_STREAMS: usize = 256;

/// The path relative to `/api/v1`. The response never ends, so the OpenAPI document does not list it.
pub const PATH: &str = "/events";

/// The maximum number of open streams per principal on a replica, so that one principal cannot starve the others.
const MAX_STREAMS_PER_ACTOR: usize = 32;

/// The open event streams of each principal.
#[derive(Clone, Default)]
pub struct Streams(Arc<Mutex<Vec<OpenStream>>>);

/// A stream's principal and permit. The stream is open as long as the permit exists.
type OpenStream = (Option<Actor>, Weak<()>);

impl Streams {
    /// Returns a permit for a new stream. Members are counted separately, so that they cannot lock out admins.
    fn acquire(&self, actor: Option<Actor>) -> Result<Arc<()>, OperationError> {
        let mut open = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        open.retain(|(_, permit)| permit.strong_count() > 0);
        if open.iter().filter(|(other, _)| *other == actor).count() >= MAX_STREAMS_PER_ACTOR {
            let limit = format!("you have {MAX_STREAMS_PER_ACTOR} event streams open on this replica");
            return Err(OperationError::too_many_requests(&limit, KEEP_ALIVE));
        }
        let is_member = |actor: &Option<Actor>| matches!(actor, Some(Actor::Member(_)));
        if open.iter().filter(|(other, _)| is_member(other) == is_member(&actor)).count() >= MAX_STREAMS {
            return Err(OperationError::new(
                ErrorKind::Unavailable,
                format!(
                    "{MAX_STREAMS} event streams are open on this replica: use another replica, or try again later"
                ),
            ));
        }
        let permit = Arc::new(());
        open.push((actor, Arc::downgrade(&permit)));
        Ok(permit)
    }
}

/// Sends server-sent events ([`ChangeEvent`]) until the connection closes or the credential is revoked.
pub(crate) async fn watch(
    Extension(api): Extension<Arc<TailnetApi>>,
    Extension(origin): Extension<Origin>,
    Extension(principal): Extension<Principal>,
) -> Result<Response, ApiError> {
    let (permit, options) = (api.streams.acquire(origin.actor)?, api.options.clone());
    let changes = options.cluster.changes();
    let reader = Reader::new(&options.cluster.view(), principal.member());
    let (send, events) = mpsc::channel::<Result<Bytes, std::convert::Infallible>>(1);
    let leaving = options.cluster.leaving();
    task::spawn(async move {
        let _permit = permit;
        tokio::select! {
            () = leaving.cancelled() => {}
            () = send.closed() => {}
            () = send_events(&options.cluster, reader, changes, send.clone()) => {}
        }
    });
    let body = Body::from_stream(tokio_stream::wrappers::ReceiverStream::new(events));
    let headers = [
        (header::CONTENT_TYPE, "text/event-stream"),
        (header::CACHE_CONTROL, "no-store"),
        // Prevent proxies such as nginx from buffering the events.
        (header::HeaderName::from_static("x-accel-buffering"), "no"),
    ];
    Ok((headers, body).into_response())
}

/// Sends events until the client disconnects.
async fn send_events(
    cluster: &Cluster,
    mut reader: Reader,
    mut changes: Subscription,
    events: mpsc::Sender<Result<Bytes, std::convert::Infallible>>,
) {
    let mut event = Event::default();
    loop {
        let text = format!("data: {}\n\n", serde_json::to_string(&event.render()).unwrap_or_default());
        if events.send(Ok(text.into())).await.is_err() {
            return;
        }
        event = Event::default();
        match timeout(KEEP_ALIVE, changes.recv()).await {
            Err(_) => continue,
            Ok(None) => return,
            Ok(Some(FeedEvent::Resync)) => event.resync(&cluster.view(), &mut reader),
            Ok(Some(FeedEvent::Batch(batch))) => event.add(&batch, &mut reader),
        }
        let end = Instant::now() + DEBOUNCE;
        loop {
            tokio::select! {
                () = sleep_until(end) => break,
                item = changes.recv() => match item {
                    Some(FeedEvent::Batch(batch)) => event.add(&batch, &mut reader),
                    Some(FeedEvent::Resync) => event.resync(&cluster.view(), &mut reader),
                    None => return,
                },
            }
        }
    }
}

/// The subscriber of a stream, which determines the changes that it receives.
enum Reader {
    /// A caller who may see all changes.
    Everything,
    /// A member, who sees only changes to their own nodes. Holds the last known set of those nodes.
    Member(UserId, BTreeSet<NodeId>),
}

impl Reader {
    fn new(view: &View, member: Option<UserId>) -> Self {
        member.map_or(Self::Everything, |user| Self::Member(user, nodes_of(view, user)))
    }

    fn sees(&self, view: &View, change: &Change) -> bool {
        let Self::Member(user, nodes) = self else { return true };
        match change {
            Change::NodeAdded(node) | Change::NodeRemoved(node) | Change::NodeChanged { node, .. } => {
                nodes.contains(node) || view.node(*node).is_some_and(|node| node.owner == Owner::User(*user))
            }
            Change::UserChanged(changed) => changed == user,
            Change::LockChanged => true,
            _ => false,
        }
    }

    /// Refreshes a member's set of nodes from `view`.
    fn follow(&mut self, view: &View) {
        if let Self::Member(user, nodes) = self {
            *nodes = nodes_of(view, *user);
        }
    }
}

fn nodes_of(view: &View, user: UserId) -> BTreeSet<NodeId> {
    view.nodes_of_user(user).map(|node| node.id).collect()
}

/// The changes accumulated for the next event.
#[derive(Default)]
struct Event {
    index: u64,
    kinds: BTreeSet<&'static str>,
    nodes: BTreeSet<u64>,
    many: bool,
}

impl Event {
    fn add(&mut self, batch: &Batch, reader: &mut Reader) {
        self.index = batch.index;
        for change in batch.changes.iter().filter(|change| reader.sees(&batch.view, change)) {
            let kind = match change {
                Change::NodeAdded(node)
                | Change::NodeRemoved(node)
                | Change::NodeChanged { node, .. }
                | Change::PostureChanged(node) => {
                    self.nodes.insert(node.0);
                    "node"
                }
                // A change of the trusted keys can lock out any node.
                Change::LockChanged => {
                    self.many = true;
                    "node"
                }
                Change::UserChanged(_) => "user",
                Change::PolicyChanged => "policy",
                Change::FunnelChanged
                | Change::SettingsChanged
                | Change::LifetimesChanged
                | Change::StoredSettingsChanged
                | Change::DnsChanged => "settings",
                Change::ReplicasChanged(_) => "cluster",
                Change::LoginDecided(_) => "login",
                Change::ServiceChanged { .. } => "service",
                Change::SessionClosed(_) | Change::ServicesHashChanged(_) => continue,
            };
            self.kinds.insert(kind);
        }
        reader.follow(&batch.view);
        if self.nodes.len() > MAX_NODES {
            self.many = true;
            self.nodes.clear();
        }
    }

    /// Continues from `view` after changes were skipped.
    fn resync(&mut self, view: &View, reader: &mut Reader) {
        self.index = view.index();
        reader.follow(view);
        self.add_all();
    }

    /// Marks everything as changed, after changes were missed.
    fn add_all(&mut self) {
        self.kinds.extend(["cluster", "login", "node", "policy", "service", "settings", "user"]);
        self.many = true;
        self.nodes.clear();
    }

    fn render(&self) -> ChangeEvent {
        ChangeEvent {
            index: self.index.to_string(),
            kinds: self.kinds.iter().map(ToString::to_string).collect(),
            nodes: if self.many { None } else { Some(self.nodes.iter().map(ToString::to_string).collect()) },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::NodeId;

    fn batch(nodes: std::ops::Range<u64>) -> Batch {
        Batch { index: 7, view: Arc::default(), changes: nodes.map(|id| Change::NodeAdded(NodeId(id))).collect() }
    }

    #[test]
    fn event_lists_nodes_up_to_limit() {
        let mut event = Event::default();
        event.add(&batch(1..3), &mut Reader::Everything);
        let rendered = event.render();
        assert_eq!((rendered.kinds, rendered.nodes), (vec!["node".to_owned()], Some(vec!["1".to_owned(), "2".into()])));
        event.add(&batch(0..200), &mut Reader::Everything);
        event.add(&batch(1..2), &mut Reader::Everything);
        assert_eq!(event.render().nodes, None, "too many changes should omit the node list");
    }
}
