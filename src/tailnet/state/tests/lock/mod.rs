//! Tailnet lock.

mod init;
mod log;
mod nodes;

use super::*;
use quorumscale_state::tka::testing::{Signer, disablement};
use quorumscale_state::tka::{Action, Aum, LogError, NodeKeySignature};

/// The node that runs `tailscale lock`.
const CALLER: NodeId = NodeId(1);

/// Returns the lock key of machine `n`. The genesis trusts key 1.
fn signer(n: u8) -> Signer {
    Signer::new(n.into())
}

/// Returns a signature by key `by` for node key `n`.
fn signature(by: u8, n: u8) -> NodeKeySignature {
    signer(by).sign_node(NodeKey([n; 32]), Some(signer(n).key()))
}

fn edit(edit: LockEdit) -> Command {
    Command::EditLock { edit }
}

fn allow(node: Option<NodeId>) -> Command {
    edit(LockEdit::AllowInit { node, by: "root".into() })
}

fn begin(node: NodeId, genesis: Aum) -> Command {
    edit(LockEdit::BeginInit { node, genesis })
}

fn stage(signatures: Vec<NodeKeySignature>) -> Command {
    edit(LockEdit::StageSignatures { node: CALLER, genesis: signer(1).genesis().hash(), signatures })
}

fn finish() -> Command {
    edit(LockEdit::FinishInit { node: CALLER, genesis: signer(1).genesis().hash() })
}

fn sign(signature: NodeKeySignature) -> Command {
    edit(LockEdit::Sign { node: CALLER, signature })
}

fn append(entries: &[&Aum]) -> Command {
    edit(LockEdit::Append { node: CALLER, entries: entries.iter().copied().cloned().collect() })
}

fn disable() -> Command {
    edit(LockEdit::Disable { node: CALLER, disablement: disablement() })
}

/// Returns an entry that follows the head.
fn next_entry(world: &World, action: Action) -> Aum {
    signer(1).update(world.state.lock_log().unwrap().head(), action)
}

/// Returns a world with nodes 1 to 3.
fn unlocked() -> World {
    let mut world = World::new();
    (1..=3).for_each(|n| _ = world.node(n));
    world
}

/// Returns a world in which signatures for nodes 1 and 2 are staged.
fn staged() -> World {
    let mut world = unlocked();
    world.ok(allow(None));
    world.ok(begin(CALLER, signer(1).genesis()));
    world.ok(stage(vec![signature(1, 1), signature(1, 2)]));
    world
}

/// Returns a world in which nodes 1 and 2 are signed, and node 3 is locked out.
fn locked() -> World {
    let mut world = staged();
    world.ok(finish());
    world
}

/// Returns the locked-out nodes, and asserts that the indexes and a state loaded from a snapshot agree.
#[track_caller]
fn locked_out(world: &World) -> Vec<u64> {
    let ids: Vec<u64> =
        world.state.nodes().map(|node| node.id.0).filter(|id| world.state.is_locked_out(NodeId(*id))).collect();
    for state in [&world.state, &State::load(world.rows.clone()).unwrap()] {
        assert_eq!(state.locked_out_nodes().map(|node| node.id.0).collect::<Vec<_>>(), ids);
        assert_eq!((state.locked_out_count(), state.lock_log()), (ids.len(), world.state.lock_log()));
        assert_eq!(state.state_hash(), world.state.state_hash());
    }
    ids
}

#[test]
fn unsigned_node_cannot_publish_a_challenge() {
    let mut world = locked();
    let node = world.node(9);
    let publish =
        Command::PutAcmeChallenge { node, digest: "a".repeat(43).parse().unwrap(), lifetime: Duration::from_secs(60) };
    assert_eq!(world.state.authorize_applied(world.get(node)).unwrap_err(), Denied::LockedOut);
    assert_eq!(world.refused(publish.clone()), CertificateDenied::NoAccess.into());
    world.ok(sign(signature(1, 9)));
    world.ok(publish);
}
