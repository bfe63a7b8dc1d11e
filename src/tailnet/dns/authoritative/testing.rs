//! Fixtures for the name server tests.

use super::ZoneSettings;
use quorumscale_state::*;
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
use std::time::Duration;

/// The digest of a challenge.
pub const DIGEST: &str = "LPJNul-wow4m6DsqxbninhsWHlwfp0JecwQzYpOLmCQ";

pub fn settings() -> ZoneSettings {
    ZoneSettings {
        name_servers: vec!["ns1.example.com".into(), "ns2.example.com".into()],
        certificate_authorities: vec!["letsencrypt.org".into()],
        server_names: Vec::new(),
    }
}

/// A node name of the maximum length.
pub const LONG: &str = "a-machine-that-has-a-name-which-is-as-long-as-a-label-can-be-63";

/// Creates a state with the domain `net.example.com`. The nodes `web` and [`LONG`] have the given number of challenges,
/// and `db` has none.
pub fn state(challenges: u64) -> State {
    let settings = Settings {
        prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
        prefix_v6: None,
        allocation: Allocation::Sequential,
        base_domain: "net.example.com".into(),
        node_expiry: Duration::ZERO,
        ephemeral_timeout: Duration::ZERO,
    };
    let keys = ServerKeys {
        cluster_id: String::new(),
        noise_public: MachineKey([1; 32]),
        legacy_public: MachineKey([2; 32]),
        sealed: String::new(),
        wrapped_data_key: String::new(),
        previous_cluster_ids: Vec::new(),
    };
    let hash = SecretHash::of("k");
    let mut commands = vec![
        Command::Bootstrap { settings, keys },
        Command::CreatePreAuthKey {
            prefix: "k".into(),
            hash,
            owner: Owner::Tags(["tag:a".parse().unwrap()].into()),
            reusable: true,
            ephemeral: false,
            expiration: None,
            note: Default::default(),
            preapproved: false,
        },
    ];
    for (number, name) in [(1, "web"), (2, "db"), (3, LONG)] {
        let hostinfo = Hostinfo { hostname: name.into(), ..Default::default() };
        let registration = Registration::new(MachineKey([number; 32]), NodeKey([number; 32]), hostinfo, CapVer(142));
        commands.push(Command::RegisterWithKey { prefix: "k".into(), hash, registration });
    }
    for (number, node) in (0..challenges).flat_map(|number| [(number, NodeId(1)), (number, NodeId(3))]) {
        let digest = format!("{}{number}", &DIGEST[1..]).parse().unwrap();
        commands.push(Command::PutAcmeChallenge { node, digest, lifetime: Duration::from_secs(60) });
    }
    let mut state = State::default();
    commands.into_iter().for_each(|command| apply(&mut state, command));
    state
}

/// Creates a service, and approves the nodes `web` and `db` as its hosts.
pub fn add_service(state: &mut State, name: &str) {
    let (name, expect) = (name.parse::<ServiceName>().unwrap(), ServicePrecondition::Absent);
    let put = ServiceEdit::Put { name: name.clone(), rename_to: None, addresses: vec![], spec: Box::default(), expect };
    let approve = |node| ServiceEdit::DecideHost { name: name.clone(), node, decision: HostDecision::Approve };
    for edit in [put, approve(NodeId(1)), approve(NodeId(2))] {
        apply(state, Command::EditServices { edit });
    }
}

/// Applies a command that must succeed.
pub fn apply(state: &mut State, command: Command) {
    apply_in(state, TailnetId::DEFAULT, command);
}

/// Like [`apply`], in any tailnet.
pub fn apply_in(state: &mut State, tailnet: TailnetId, command: Command) {
    let mut envelope: Envelope = command.into();
    envelope.tailnet = tailnet;
    let sequence = state.index() + 1;
    let request = RequestId { incarnation: 1, sequence, acknowledged: 0 };
    let (format, deadline, time) = (COMMAND_FORMAT, Time(9), Time(1));
    let proposal = Proposal { format, request, deadline, time, idempotency_key: None, origin: None, envelope };
    state.apply(sequence, &proposal).outcome.expect("a valid command");
}
