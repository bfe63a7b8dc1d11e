//! Helpers that build a tailnet for the benchmarks.

use quorumscale_state::*;
use quorumscale_tailcfg::MachineKey;
use std::time::Duration;

/// Returns the state of a new cluster with no users or nodes.
pub fn new_state() -> State {
    let settings = Settings {
        prefix_v4: Some("100.64.0.0/10".parse().expect("a prefix")),
        prefix_v6: Some("fd7a:115c:a1e0::/48".parse().expect("a prefix")),
        allocation: Allocation::Sequential,
        base_domain: "example.net".into(),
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
    let mut state = State::default();
    apply(&mut state, Command::Bootstrap { settings, keys });
    state
}

/// Applies a command as the next log entry, and returns its changes.
pub fn apply(state: &mut State, command: Command) -> Vec<Change> {
    let index = state.index() + 1;
    let request = RequestId { incarnation: 1, sequence: index, acknowledged: index - 1 };
    let (deadline, time) = (Time(1_000_000), Time(1));
    let proposal = Proposal {
        format: COMMAND_FORMAT,
        request,
        deadline,
        time,
        idempotency_key: None,
        origin: None,
        envelope: command.into(),
    };
    let applied = state.apply(index, &proposal);
    applied.outcome.expect("the command is valid");
    applied.changes
}

/// Returns the command that creates a user.
pub fn create_user(name: String) -> Command {
    let empty = String::new;
    Command::CreateUser { name, display_name: empty(), email: empty(), profile_pic_url: empty() }
}

/// Returns the command that creates a reusable auth key.
pub fn create_key(prefix: String, secret: &str, owner: Owner) -> Command {
    Command::CreatePreAuthKey {
        prefix,
        hash: SecretHash::of(secret),
        owner,
        reusable: true,
        ephemeral: false,
        expiration: None,
        note: Default::default(),
        preapproved: false,
    }
}
