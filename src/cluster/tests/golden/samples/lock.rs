//! Commands that leave a disabled tailnet lock, and an enabled one with a fork and a rotated signature.

use super::*;
use quorumscale_state::tka::testing::{Signer, aum, checkpoint, disablement};
use quorumscale_state::tka::{Action, Checkpoint};
use quorumscale_state::{LockCredentials, LockEdit};

const NODE: NodeId = NodeId(6);
const MACHINE_KEY: MachineKey = MachineKey([120; 32]);
const NODE_KEY: NodeKey = NodeKey([121; 32]);

pub fn commands() -> Vec<Command> {
    let (own, new_key) = (Signer::new(1), NodeKey([122; 32]));
    let register = |node_key, signature| Command::RegisterWithKey {
        prefix: "2c3d4e5f6071".into(),
        hash: SecretHash::of("counted"),
        registration: Registration {
            lock: LockCredentials { key: Some(own.key()), signature },
            ..Registration::new(MACHINE_KEY, node_key, hostinfo("signer"), CapVer(142))
        },
    };
    let mut commands = vec![register(NODE_KEY, None), Command::SetNodeApproval { id: NODE, approved: true }];
    commands.extend(edits(&own).into_iter().map(|edit| Command::EditLock { edit }));
    commands.push(register(new_key, Some(own.rotate(&own.sign_node(NODE_KEY, Some(own.key())), new_key))));
    commands
}

fn edits(own: &Signer) -> Vec<LockEdit> {
    let state = Checkpoint { disablement_values: vec![[7; 32]], keys: vec![own.trusted(1)], id: [2, 2] };
    let (first, second) = (own.genesis(), aum(None, Action::Checkpoint(state), &[own]));
    let fork = [Action::AddKey(Signer::new(2).trusted(1)), checkpoint(vec![own.trusted(2)], 2)];
    let allow = |node| LockEdit::AllowInit { node, by: "alice".into() };
    let credentials = LockCredentials { key: Some(own.key()), signature: None };
    vec![
        LockEdit::Present { node_key: NODE_KEY, machine_key: MACHINE_KEY, credentials },
        allow(None),
        LockEdit::RevokeInit,
        allow(Some(NODE)),
        LockEdit::BeginInit { node: NODE, genesis: first.clone() },
        LockEdit::StageSignatures {
            node: NODE,
            genesis: first.hash(),
            signatures: vec![own.sign_node(NODE_KEY, None)],
        },
        LockEdit::FinishInit { node: NODE, genesis: first.hash() },
        LockEdit::Disable { node: NODE, disablement: disablement() },
        allow(None),
        LockEdit::BeginInit { node: NODE, genesis: second.clone() },
        LockEdit::FinishInit { node: NODE, genesis: second.hash() },
        LockEdit::Append { node: NODE, entries: fork.map(|action| own.update(second.hash(), action)).into() },
        LockEdit::Sign { node: NODE, signature: own.sign_node(NODE_KEY, Some(own.key())) },
    ]
}
