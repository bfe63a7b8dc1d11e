//! Lock keys and signatures through a node's life.

use super::*;

const NEW_KEY: NodeKey = NodeKey([9; 32]);

fn credentials(n: u8, signature: Option<NodeKeySignature>) -> LockCredentials {
    LockCredentials { key: Some(signer(n).key()), signature }
}

/// Logs machine `n` in with [`NEW_KEY`].
fn log_in(n: u8, signature: Option<NodeKeySignature>) -> Command {
    with_key("alice", Registration { node_key: NEW_KEY, lock: credentials(n, signature), ..registration(n) })
}

#[test]
fn sign_needs_trusted_direct_signature() {
    let mut world = locked();
    for (signature, expected) in [
        (signature(2, 3), LockRefusal::UntrustedSigner(signer(2).key())),
        (signature(1, 9), LockRefusal::UnknownNodeKey(NEW_KEY)),
        (signer(2).rotate(&signature(1, 2), NodeKey([3; 32])), LockRefusal::NotDirect),
    ] {
        assert_eq!(world.refused(sign(signature)), expected.into());
    }
    assert_eq!(world.audited(sign(signature(1, 3))), Some(format!("node.sign: with {}", signer(1).key())));
    assert_eq!(world.change_of(NodeId(3)), Some(key_change()));
    assert_eq!(world.audited(sign(signature(1, 3))), None);
    assert!(world.changes.is_empty() && locked_out(&world).is_empty());
}

#[test]
fn rotation_keeps_node_signed() {
    let (mut world, id) = (locked(), NodeId(2));
    assert_eq!(world.state.signature_to_rotate(id, &signer(3).key()), None);
    let rotated = signer(2).rotate(world.state.signature_to_rotate(id, &signer(2).key()).unwrap(), NEW_KEY);
    for presented in [Some(rotated.clone()), None] {
        world.ok(log_in(2, presented));
        assert_eq!((world.state.node_signature(id), world.state.lock_key(id)), (Some(&rotated), Some(signer(2).key())));
    }
    let downgrade = sign(signer(1).sign_node(NEW_KEY, None));
    assert_eq!(world.refused(downgrade), LockRefusal::LosesRotationKey(NEW_KEY, signer(2).key()).into());
    world.ok(Command::DeleteNode { id });
    assert_eq!((world.state.node_signature(id), world.state.lock_key(id)), (None, None));
    assert_eq!(locked_out(&world), [3]);
}

#[test]
fn unusable_signature_locks_node_out() {
    let displaces_node_1 = signer(2).rotate(&signer(2).rotate(&signature(1, 2), NodeKey([1; 32])), NEW_KEY);
    for presented in [None, Some(signature(1, 2)), Some(signature(1, 3)), Some(signature(2, 9)), Some(displaces_node_1)]
    {
        let mut world = locked();
        world.ok(log_in(2, presented));
        assert_eq!((world.state.node_signature(NodeId(2)), locked_out(&world)), (None, vec![2, 3]));
    }
}

#[test]
fn signed_auth_key_signs_new_node() {
    let mut world = locked();
    let start = log_in(4, Some(signer(1).sign_with_credential(&signer(7), NEW_KEY)));
    world.ok(start.clone());
    assert!(world.state.is_signed(NodeId(4)));
    world.ok(sign(signature(1, 9)));
    world.ok(start);
    assert_eq!(world.state.node_signature(NodeId(4)), Some(&signature(1, 9)), "a restart should keep the signature");
}

#[test]
fn waiting_login_keeps_signature() {
    let mut world = locked();
    let rotated = signer(2).rotate(&signature(1, 2), NEW_KEY);
    let login =
        PendingLogin { node_key: NEW_KEY, lock: credentials(2, Some(rotated.clone())), ..login(world.now, 2, "1") };

    world.ok(Command::StartLogin(login.clone()));
    assert_eq!(world.state.node_signature(NodeId(2)), Some(&signature(1, 2)));
    world.state = State::load(world.rows.clone()).unwrap();
    world.ok(Command::ApproveLogin {
        auth_id: login.id,
        user: UserId(1),
        owner: Owner::User(UserId(1)),
        method: RegisterMethod::Cli,
        policy_version: 0,
        seed: 0,
        v4_pools: Vec::new(),
        provider_expiry: None,
    });
    assert_eq!(world.state.node_signature(NodeId(2)), Some(&rotated));
}

#[test]
fn lock_key_is_stored_later() {
    let mut world = World::new();
    let (id, key) = (world.node(1), Some(signer(1).key()));
    let (Registration { node_key, machine_key, .. }, lock) = (registration(1), LockCredentials::new(key, None));
    let present = |machine_key| edit(LockEdit::Present { node_key, machine_key, credentials: lock.clone() });
    assert_eq!(world.refused(present(MachineKey([2; 32]))), Refused::MachineMismatch);
    assert!(world.state.has_new_lock_credentials(world.get(id), &lock));
    world.ok(present(machine_key));
    assert_eq!(world.state.lock_key(id), key);
    assert!(world.changes.is_empty() && !world.state.has_new_lock_credentials(world.get(id), &lock));
}

#[test]
fn wireguard_peer_needs_signature_per_key() {
    let put = |key: u8| {
        let peer = WireguardPeer {
            name: "gateway".into(),
            public_key: NodeKey([key; 32]),
            owner: Owner::User(UserId(1)),
            endpoints: Vec::new(),
            hostinfo: hostinfo("gateway"),
            settings: Wireguard::default(),
            v4_pools: Vec::new(),
        };
        Command::PutWireguardPeers { peers: vec![peer], replace: true, seed: 0, policy_version: 0 }
    };
    let mut world = locked();
    for (command, is_signed) in [(put(8), false), (sign(signature(1, 8)), true), (put(8), true), (put(9), false)] {
        world.ok(command);
        assert_eq!(world.state.is_signed(NodeId(4)), is_signed);
    }
    world.ok(disable());
    assert_eq!(world.refused(allow(Some(NodeId(4)))), LockRefusal::NotAClient("gateway".into()).into());
}

#[test]
fn locked_out_router_fails_over() {
    let mut world = staged();
    let [unsigned, signed] = [3, 2].map(|n| {
        let id = world.router(n, &["10.1.0.0/16"]);
        world.open(id, n.into());
        id
    });
    let is_primary = |world: &World, id| !world.state.primary_routes(id).is_empty();
    assert!(is_primary(&world, unsigned));
    world.ok(finish());
    world.close(signed, 2);
    assert!(is_primary(&world, signed));
    world.ok(disable());
    assert!(is_primary(&world, unsigned));
}

#[test]
fn webhooks_report_signature_changes() {
    let mut world = staged();
    let (needs, signed) = ("nodeNeedsSignature", "nodeSigned");
    let create = WebhookEdit::Create {
        url: WebhookUrl { origin: "https://hooks.example.com".into(), sealed: "c2VhbGVk".into() },
        url_digest: String::new(),
        provider: WebhookProvider::Generic,
        subscriptions: [needs, signed].iter().map(|name| name.to_string().try_into().unwrap()).collect(),
        creator: String::new(),
    };
    world.ok(Command::EditWebhooks { edit: create });
    let add = signer(1).update(signer(1).genesis().hash(), Action::AddKey(signer(2).trusted(1)));
    let remove = signer(1).update(add.hash(), Action::RemoveKey(signer(2).key()));
    for (command, expected) in [
        (finish(), Some(needs)),
        (with_key("alice", registration(4)), Some(needs)),
        (Command::RenameNode { id: NodeId(4), given_name: "renamed".into() }, None),
        (with_key("alice", Registration { node_key: NodeKey([8; 32]), ..registration(4) }), Some(needs)),
        (log_in(2, Some(signer(2).rotate(&signature(1, 2), NEW_KEY))), None),
        (append(&[&add]), None),
        (sign(signature(2, 3)), Some(signed)),
        (append(&[&remove]), Some(needs)),
        (disable(), None),
    ] {
        let earlier = world.state.webhook_events(1).count();
        world.ok(command.clone());
        let events: Vec<_> = world.state.webhook_events(1).skip(earlier).map(|event| event.kind.name()).collect();
        assert_eq!(events, expected.as_slice(), "{command:?}");
    }
}

#[test]
fn cleanup_spares_a_signing_node() {
    let mut world = locked();
    for (node, key) in [(4, 1), (5, 2)] {
        let lock = LockCredentials::new(Some(signer(key).key()), None);
        world.ok(with_key("alice", Registration { lock, ..registration(node) }));
    }
    assert_eq!(
        [4, 5].map(|id| crate::absence::may_delete(&world.state, world.state.node(NodeId(id)).unwrap())),
        [false, true]
    );
}
