//! Tests the choice of a router for each client, by `via` grants and by region.

use super::views::ClientView;
use super::*;
use crate::mailbox::StreamEnd;
use crate::session::MOVE_DELAY;
use quorumscale_state::LockEdit;
use quorumscale_state::tka::testing::Signer;
use serde_json::json;

const ROUTE: &str = "10.1.0.0/24";
const LAPTOP: NodeId = NodeId(1);
const FIRST: NodeId = NodeId(3);
const SECOND: NodeId = NodeId(4);

/// Returns a tailnet whose primary router lacks the grant's tag, and the streams of all three routers.
async fn with_via_routers() -> (Tailnet, Vec<Client>) {
    let tailnet = Tailnet::new(LONG).await;
    tailnet.node("laptop").await;
    let policy = json!({
        "tagOwners": {"tag:east": [], "tag:west": []},
        "grants": [{"src": ["autogroup:member"], "dst": [ROUTE], "ip": ["*"], "via": ["tag:east"]}],
    });
    tailnet
        .write(Command::PutPolicy {
            text: policy.to_string(),
            author: String::new(),
            expected_version: None,
            restores: None,
        })
        .await;
    let mut streams = Vec::new();
    for (name, tag) in [("west", "tag:west"), ("first", "tag:east"), ("second", "tag:east")] {
        let id = tailnet.node_of(Owner::Tags([tag.parse().unwrap()].into()), name).await;
        streams.push(tailnet.join(id).await.0);
        let hostinfo = Hostinfo { routable_ips: vec![ROUTE.parse().unwrap()], ..hostinfo(name) };
        let update = NodeUpdate { hostinfo: Some(hostinfo), ..tailnet.update(id) };
        tailnet.write(Command::Report(vec![ClientReport::Update(update)])).await;
        tailnet.write(Command::SetApprovedRoutes { id, routes: [ROUTE.parse().unwrap()].into() }).await;
    }
    (tailnet, streams)
}

/// Reads messages until `router` is the only peer with the route.
async fn wait_for_router(client: &mut Client, view: &mut ClientView, router: NodeId) {
    let has_route = |peer: &Value| peer["AllowedIPs"].as_array().is_some_and(|ips| ips.contains(&ROUTE.into()));
    while !view.peers.iter().filter(|(_, peer)| has_route(peer)).map(|(id, _)| *id).eq([router.0]) {
        view.apply(&client.next().await);
    }
}

#[tokio::test]
async fn via_route_leaves_an_expired_router() {
    let (tailnet, _streams) = with_via_routers().await;
    let (mut client, mut view) = (tailnet.open(LAPTOP).await, ClientView::default());
    wait_for_router(&mut client, &mut view, FIRST).await;
    tailnet.write(Command::SetNodeExpiry { id: FIRST, expiry: Expiry::Now }).await;
    wait_for_router(&mut client, &mut view, SECOND).await;
}

#[tokio::test]
async fn via_route_follows_probes_without_failback() {
    let (tailnet, _streams) = with_via_routers().await;
    let (mut client, mut view) = (tailnet.open(LAPTOP).await, ClientView::default());
    wait_for_router(&mut client, &mut view, FIRST).await;
    let probed = async |node, answered| {
        let session = tailnet.cluster.view().sessions_of(node).next().unwrap();
        tailnet.write(Command::Probed(vec![Probe { session, answered }])).await;
    };
    for (failing, standby) in [(FIRST, SECOND), (SECOND, FIRST), (FIRST, SECOND)] {
        probed(failing, false).await;
        wait_for_router(&mut client, &mut view, standby).await;
        probed(failing, true).await;
        // A new stream's first message shows the current choice.
        (client, view) = (tailnet.open(LAPTOP).await, ClientView::default());
        view.apply(&client.next().await);
        let routes = view.peers[&standby.0]["AllowedIPs"].as_array().unwrap();
        assert!(routes.contains(&ROUTE.into()), "node {failing} took the route back");
    }
}

#[tokio::test]
async fn via_route_skips_a_locked_out_router_until_it_is_signed() {
    let (tailnet, _streams) = with_via_routers().await;
    let (signer, state) = (Signer::new(1), tailnet.cluster.view());
    let signature = |id| signer.sign_node(state.node(id).unwrap().node_key, None);
    let edit = async |edit| tailnet.write(Command::EditLock { edit }).await;
    let laptop = state.node(LAPTOP).unwrap();
    let credentials = quorumscale_state::LockCredentials { key: Some(signer.key()), signature: None };
    edit(LockEdit::Present { node_key: laptop.node_key, machine_key: laptop.machine_key, credentials }).await;
    edit(LockEdit::AllowInit { node: None, by: "root".into() }).await;
    edit(LockEdit::BeginInit { node: LAPTOP, genesis: signer.genesis() }).await;
    let (mut client, mut view) = (tailnet.open(LAPTOP).await, ClientView::default());
    wait_for_router(&mut client, &mut view, FIRST).await;

    for step in LockEdit::finish_init(LAPTOP, signer.genesis().hash(), &[LAPTOP, NodeId(2), SECOND].map(signature)) {
        edit(step).await;
    }
    wait_for_router(&mut client, &mut view, SECOND).await;
    edit(LockEdit::Sign { node: LAPTOP, signature: signature(FIRST) }).await;
    wait_for_router(&mut client, &mut view, FIRST).await;
}

async fn move_to_region(tailnet: &Tailnet, id: NodeId, region: i32) {
    let hostinfo = Hostinfo::clone(&tailnet.cluster.view().node(id).unwrap().hostinfo);
    let update =
        NodeUpdate { hostinfo: Some(Hostinfo { preferred_derp: Some(region), ..hostinfo }), ..tailnet.update(id) };
    tailnet.write(Command::Report(vec![ClientReport::Update(update)])).await;
}

#[tokio::test]
async fn client_prefers_a_permitted_router_in_its_region() {
    const PRIMARY: NodeId = NodeId(2);
    let (tailnet, _streams) = with_via_routers().await;
    let serve = |ids: &[NodeId]| {
        let view = tailnet.cluster.view();
        tailnet.hub.set_regional_routers(ids.iter().map(|id| view.authorized(*id).unwrap()).collect());
    };
    for (id, region) in [(LAPTOP, 1), (PRIMARY, 1), (FIRST, 2), (SECOND, 3)] {
        move_to_region(&tailnet, id, region).await;
    }
    serve(&[PRIMARY, FIRST, SECOND]);
    let (mut client, mut view) = (tailnet.open(LAPTOP).await, ClientView::default());
    // The router in the laptop's region lacks the grant's tag.
    wait_for_router(&mut client, &mut view, FIRST).await;
    move_to_region(&tailnet, LAPTOP, 3).await;
    wait_for_router(&mut client, &mut view, SECOND).await;

    let text = json!({"grants": [{"src": ["*"], "dst": [ROUTE], "ip": ["*"]}]}).to_string();
    tailnet.write(Command::PutPolicy { text, author: String::new(), expected_version: None, restores: None }).await;
    serve(&[PRIMARY, FIRST]);
    wait_for_router(&mut client, &mut view, PRIMARY).await;
    move_to_region(&tailnet, LAPTOP, 2).await;
    wait_for_router(&mut client, &mut view, FIRST).await;
    tailnet.write(Command::SetApprovedRoutes { id: FIRST, routes: [].into() }).await;
    wait_for_router(&mut client, &mut view, PRIMARY).await;
}

#[tokio::test]
async fn route_leaves_a_router_that_is_moved_and_does_not_arrive() {
    let (tailnet, _streams) = with_via_routers().await;
    let (mut client, mut view) = (tailnet.open(LAPTOP).await, ClientView::default());
    wait_for_router(&mut client, &mut view, FIRST).await;
    let inner = &tailnet.hub.inner;
    inner.send_away(inner.registry.of(FIRST)[0], StreamEnd::Moved(ReplicaId(2)));
    tokio::time::pause();
    tokio::time::sleep(MOVE_DELAY).await;
    tokio::time::resume();
    wait_for_router(&mut client, &mut view, SECOND).await;
    assert!(tailnet.cluster.view().is_online(FIRST));
}

#[tokio::test]
async fn moved_router_keeps_its_route_while_it_reads_its_map() {
    let (tailnet, _streams) = with_via_routers().await;
    let (inner, activity) = (&tailnet.hub.inner, tailnet.hub.inner.registry.newest(FIRST).unwrap().activity);
    inner.send_away(inner.registry.of(FIRST)[0], StreamEnd::Moved(ReplicaId(2)));
    tokio::time::pause();
    for _ in 0..6 {
        tokio::time::sleep(MOVE_DELAY / 2).await;
        activity.record();
    }
    assert!(tailnet.cluster.view().is_reached(FIRST));
}

#[tokio::test]
async fn old_session_does_not_hide_a_router_that_hangs_after_a_move() {
    let (tailnet, _streams) = with_via_routers().await;
    let inner = &tailnet.hub.inner;
    inner.send_away(inner.registry.of(FIRST)[0], StreamEnd::Moved(ReplicaId(2)));
    let session = SessionId { node: FIRST, replica: ReplicaId(2), incarnation: 2, number: 1 };
    tailnet.write(Command::Report(vec![ClientReport::Open { session, update: tailnet.update(FIRST) }])).await;
    tailnet.write(Command::Probed(vec![Probe { session, answered: false }])).await;
    tailnet.wait_for_sessions(FIRST, |open| open == [session]).await;
    assert!(!tailnet.cluster.view().is_reached(FIRST));
}

#[tokio::test]
async fn half_open_stream_does_not_hide_a_hung_router() {
    let (tailnet, _streams) = with_via_routers().await;
    let (mut client, mut view) = (tailnet.open(LAPTOP).await, ClientView::default());
    wait_for_router(&mut client, &mut view, FIRST).await;
    let probe = async || tailnet.hub.probe(FIRST, Duration::from_millis(1)).await;
    let failed = probe().await.expect("the only session should stay open");
    assert!(!failed.answered);

    let session = SessionId { node: FIRST, replica: ReplicaId(2), incarnation: 2, number: 1 };
    tailnet.write(Command::Report(vec![ClientReport::Open { session, update: tailnet.update(FIRST) }])).await;
    tailnet.write(Command::Probed(vec![failed, Probe { session, answered: false }])).await;
    assert!(probe().await.is_none());
    tailnet.wait_for_sessions(FIRST, |open| open == [session]).await;
    wait_for_router(&mut client, &mut view, SECOND).await;
}
