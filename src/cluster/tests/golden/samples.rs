//! A valid log with a command of every kind, and a message of every kind.

// Messages get more fields over time. Those that are not set here have their default.
#![allow(clippy::needless_update)]

mod cluster_wide;
mod decisions;
mod funnel;
mod identity;
mod lock;
mod log_stream;
mod messages;
mod posture;
mod services;
mod webhooks;

pub use messages::{Sample, messages};

use ipnet::IpNet;
use quorumscale_state::{
    Actor, AdminAction, AdoptedKey, Allocation, ApiKey, ApiKeyId, AuthKeyId, CertificateChallenge, CertificateId,
    CertificateOrder, CertificateStep, ClientReport, Command, ConsoleSession, ConsoleSessionKind, DnsEdit, DnsRecord,
    Endpoint, Expiry, GracePeriod, Import, InvitationStep, Issuer, KeyHash, KeyNote, LastNumbers, LoginDecision,
    Masquerade, Node, NodeId, NodeUpdate, Origin, Owner, PackedImport, PendingLogin, PreAuthKey, Probe, Proposal,
    ProviderUser, RecordData, RefreshToken, RegisterMethod, Registration, Relay, Replica, ReplicaId, RequestId, Role,
    SecretHash, ServerKeys, SessionId, Settings, SshCheck, SshVerdict, Standing, Tag, Time, User, UserAccess, UserId,
    Wireguard, WireguardPeer,
};
use quorumscale_tailcfg::{CapVer, DiscoKey, Hostinfo, MachineKey, NodeKey};
use std::collections::BTreeSet;
use std::time::Duration;

const BEGIN: Time = Time(1_700_000_000_000);

/// Returns proposals with a command of every kind, in a valid order.
pub fn log() -> Vec<Proposal> {
    let mut log: Vec<Proposal> = Vec::new();
    let further = [
        with_options(),
        cluster_wide::commands(),
        identity::commands(),
        retried_login(),
        webhooks::commands(),
        log_stream::commands(),
        posture::commands(),
        [3, 13].map(|id| Command::AssignReplicaId(ReplicaId(id))).into(),
        vec![Command::RecordClientUpdate { id: NodeId(4), from_version: "1.102.5".into() }],
    ]
    .into_iter()
    .flatten();
    let mut commands: Vec<Command> = std::iter::successors(Some(first()), after).chain(further).collect();
    commands.extend(services::commands(commands.len() as u64 + 1));
    commands.extend(decisions::commands());
    commands.extend(lock::commands());
    commands.extend(funnel::commands());
    for command in commands {
        let sequence = log.len() as u64 + 1;
        let time = BEGIN + Duration::from_secs(sequence);
        let repeatable = matches!(command, Command::CreateUser { .. });
        let origin =
            Some(Origin { actor: Some(Actor::Operator("user 1".into())), ..Origin::new("alice", "192.0.2.1") });
        log.push(Proposal {
            format: quorumscale_state::COMMAND_FORMAT,
            request: RequestId { incarnation: 5, sequence, acknowledged: sequence.saturating_sub(3) },
            deadline: time + Duration::from_secs(10),
            time,
            idempotency_key: repeatable.then(|| "a-key-of-the-client".into()),
            origin,
            envelope: command.into(),
        });
    }
    log
}

/// Returns more commands of the same kinds, with their optional fields.
fn with_options() -> Vec<Command> {
    let (user, later) = (UserId(1), BEGIN + Duration::from_secs(86_400));
    let grace = Some(GracePeriod { started: BEGIN, deadline: later, last_refused: BEGIN, mass_refusal: true });
    let token = RefreshToken {
        issuer: "https://id.example.com".into(),
        subject: "1".into(),
        sealed: "c2VhbGVk".into(),
        refreshed: Time(1),
        client_id: Some("quorumscale".into()),
        grace,
        is_inconclusive: false,
    };
    let access = UserAccess { role: Role::Admin, ..UserAccess::default() };
    let session = ConsoleSession {
        id: "0a1b2c3d4e5f".into(),
        hash: SecretHash::of("derived"),
        kind: ConsoleSessionKind::Browser,
        role: Role::NetworkAdmin,
        owner: "alice".into(),
        created: Time::default(),
        expires: later + Duration::from_secs(1),
        issuer: Some(Issuer::ApiKey(ApiKeyId(2))),
    };
    let (added, removed) = (["git.example.net".parse().unwrap()].into(), BTreeSet::new());
    let data = RecordData::parse("A", "192.0.2.8").unwrap();
    vec![
        Command::SetUserDisabled { user, disabled: false },
        Command::SetUserAccess { user, access, token: Some(token), used_token: None },
        Command::CreateApiKey {
            prefix: "5f4e3d2c1b0a".into(),
            hash: SecretHash::of("of a user"),
            expiration: Some(later),
            role: Role::NetworkAdmin,
            owner: String::new(),
            user: Some(user),
        },
        Command::StartConsoleSession { session, link: None },
        Command::SetNodeExpiry { id: NodeId(1), expiry: Expiry::At(later) },
        Command::SetNodeExpiry { id: NodeId(1), expiry: Expiry::Never },
        Command::EnableNodeExpiry { id: NodeId(1) },
        Command::ResetNodeName { id: NodeId(1) },
        Command::RenameNode { id: NodeId(1), given_name: "chosen".into() },
        // Leaves an `ExpirySwitch` in the node's record.
        Command::SetNodeExpiry { id: NodeId(1), expiry: Expiry::Never },
        Command::PutProviderUser(ProviderUser {
            provider_id: "https://id.example.com/leaver".into(),
            name: Some("leaver".into()),
            display_name: String::new(),
            email: None,
            profile_pic_url: String::new(),
            shares_name: false,
        }),
        Command::DeleteUserWithNodes { id: UserId(3) },
        Command::EditDns { edit: DnsEdit::UpdateConfiguredNames { replica: ReplicaId(1), added, removed } },
        Command::EditDns {
            edit: DnsEdit::AddRecord(DnsRecord { name: "nas.example.net".parse().unwrap(), data, public: false }),
        },
    ]
}

/// Returns the commands of a machine that presents its single-use key twice, with different node keys.
fn retried_login() -> Vec<Command> {
    let (prefix, hash) = ("1b2c3d4e5f60", SecretHash::of("used twice"));
    let register = |node_key: u8| Command::RegisterWithKey {
        prefix: prefix.into(),
        hash,
        registration: Registration::new(MachineKey([90; 32]), NodeKey([node_key; 32]), hostinfo("ci"), CapVer(142)),
    };
    let create = Command::CreatePreAuthKey {
        prefix: prefix.into(),
        hash,
        owner: Owner::Tags(tags()),
        reusable: false,
        ephemeral: false,
        expiration: None,
        note: Default::default(),
        preapproved: false,
    };
    vec![create, register(91), register(92)]
}

fn route() -> IpNet {
    "10.1.0.0/16".parse().unwrap()
}

fn tags() -> BTreeSet<Tag> {
    BTreeSet::from(["tag:server".parse().unwrap()])
}

fn hostinfo(name: &str) -> Hostinfo {
    Hostinfo {
        hostname: name.into(),
        os: "linux".into(),
        ipn_version: "1.102.5".into(),
        routable_ips: vec![route()],
        request_tags: Vec::new(),
        json: format!("{{\"Hostname\":\"{name}\",\"OS\":\"linux\"}}"),
        net_info: Some("{\"PreferredDERP\":901}".into()),
        preferred_derp: Some(901),
    }
}

fn update() -> NodeUpdate {
    NodeUpdate {
        node: NodeId(1),
        node_key: NodeKey([11; 32]),
        cap_ver: CapVer(142),
        disco_key: Some(DiscoKey([12; 32])),
        endpoints: Some(vec![Endpoint { addr: "192.0.2.7:41641".parse().unwrap(), kind: 2 }]),
        hostinfo: Some(hostinfo("web")),
    }
}

fn session(number: u64) -> SessionId {
    SessionId { node: NodeId(1), replica: ReplicaId(1), incarnation: 5, number }
}

fn first() -> Command {
    Command::Bootstrap {
        settings: Settings {
            prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
            prefix_v6: Some("fd7a:115c:a1e0::/48".parse().unwrap()),
            allocation: Allocation::Sequential,
            base_domain: "example.net".into(),
            node_expiry: Duration::from_secs(180 * 86400),
            ephemeral_timeout: Duration::from_secs(1800),
        },
        keys: ServerKeys {
            cluster_id: "golden".into(),
            noise_public: MachineKey([1; 32]),
            legacy_public: MachineKey([2; 32]),
            sealed: "sealed".into(),
            wrapped_data_key: "wrapped".into(),
            previous_cluster_ids: Default::default(),
        },
    }
}

/// Returns an import with a record of every kind that it can have.
fn import() -> Import {
    let bcrypt = |filler: &str| KeyHash::try_from(format!("$2a$10${}", filler.repeat(53))).unwrap();
    Import {
        source: "Headscale 0.29.2".into(),
        settings: match first() {
            Command::Bootstrap { settings, .. } => settings,
            _ => unreachable!("the first command sets the cluster up"),
        },
        noise_public: MachineKey([3; 32]),
        users: vec![User {
            id: UserId(4),
            name: "dora".into(),
            display_name: "Dora".into(),
            email: "dora@example.com".into(),
            profile_pic_url: String::new(),
            provider: "oidc".into(),
            provider_id: "https://id.example.com/dora".into(),
            created: BEGIN,
            access: Default::default(),
            suspended: false,
        }],
        pre_auth_keys: vec![PreAuthKey {
            id: AuthKeyId(5),
            prefix: "0123456789ab".into(),
            hash: bcrypt("a"),
            owner: Owner::Tags(tags()),
            reusable: true,
            ephemeral: false,
            used: false,
            expiration: Some(BEGIN),
            created: BEGIN,
            note: KeyNote::default(),
            revoked: None,
            preapproved: false,
        }],
        api_keys: vec![ApiKey {
            id: ApiKeyId(6),
            prefix: "ba9876543210".into(),
            hash: bcrypt("b"),
            expiration: None,
            created: BEGIN,
            role: Role::Admin,
            owner: String::new(),
            last_used: None,
            user: None,
        }],
        nodes: vec![Node {
            id: NodeId(7),
            machine_key: MachineKey([20; 32]),
            node_key: NodeKey([21; 32]),
            disco_key: Some(DiscoKey([22; 32])),
            owner: Owner::User(UserId(4)),
            given_name: "laptop".into(),
            renamed: true,
            ipv4: Some("100.64.0.7".parse().unwrap()),
            ipv6: None,
            hostinfo: hostinfo("laptop"),
            endpoints: vec![Endpoint { addr: "192.0.2.8:41641".parse().unwrap(), kind: 0 }],
            cap_ver: CapVer(113),
            created: BEGIN,
            expiry: None,
            expired: false,
            last_seen: Some(BEGIN),
            register_method: RegisterMethod::Oidc,
            auth_key: Some(AuthKeyId(5)),
            ephemeral: false,
            idle_since: None,
            approved_routes: BTreeSet::from([route()]),
            silent_in: None,
            last_failure: None,
            version: 0,
            awaits_approval: false,
            never_approved: false,
            expiry_set_by_admin: false,
            expiry_switch: None,
            notice_expiry: None,
            rejected: false,
            rejected_routes: Default::default(),
            wireguard: None,
            ingress: false,
        }],
        policy: Some("{}".into()),
        last: LastNumbers { users: 4, nodes: 9, pre_auth_keys: 5, api_keys: 6 },
        oauth_clients: Vec::new(),
    }
}

/// Returns the command that follows another one. A new kind has to be inserted between two of them
/// before this compiles again, and `every_kind_of_command_has_a_golden_file` then requires its
/// file.
#[allow(clippy::too_many_lines)]
fn after(command: &Command) -> Option<Command> {
    let auth_id = || "hskey-authreq-0123456789abcdef01234567".parse().unwrap();
    let check_id = || "hskey-authreq-76543210fedcba9876543210".parse().unwrap();
    let bounded_id = || "hskey-authreq-00112233445566778899aabb".parse().unwrap();
    let (machine_key, node_key) = (MachineKey([20; 32]), NodeKey([21; 32]));
    Some(match command {
        Command::Bootstrap { .. } => Command::WrapDataKey { wrapped_data_key: "wrapped again".into() },
        Command::WrapDataKey { .. } => Command::ReplicaUp(Replica {
            id: ReplicaId(1),
            incarnation: 5,
            since: BEGIN,
            version: "0.1.0".into(),
            command_format: 1,
            client_addresses: vec!["192.0.2.1".parse().unwrap()],
            relay: Some(Relay {
                region_id: 901,
                region_code: "r1".into(),
                region_name: "Replica 1".into(),
                host_name: "192.0.2.1".into(),
                ipv4: Some("192.0.2.1".parse().unwrap()),
                ipv6: None,
                derp_port: 8443,
                stun_port: 3478,
                cert_sha256: Some("ab".repeat(32)),
                insecure_for_tests: false,
            }),
            config_differs: vec!["dns.base_domain: here a, cluster b".into()],
            standing: Standing::Serving,
            device_approval: false,
        }),
        Command::ReplicaUp(_) => Command::CreateUser {
            name: "alice".into(),
            display_name: "Alice".into(),
            email: "alice@example.com".into(),
            profile_pic_url: "https://example.com/alice.png".into(),
        },
        Command::CreateUser { .. } => Command::PutProviderUser(ProviderUser {
            provider_id: "https://id.example.com/carol".into(),
            name: Some("carol".into()),
            display_name: "Carol".into(),
            email: Some("carol@example.com".into()),
            profile_pic_url: "https://example.com/carol.png".into(),
            shares_name: false,
        }),
        Command::PutProviderUser(_) => Command::RenameUser { id: UserId(1), name: "alicia".into() },
        Command::RenameUser { .. } => Command::PutPolicy {
            text: "{\"acls\": []}".into(),
            author: "socket".into(),
            expected_version: Some(0),
            restores: None,
        },
        Command::PutPolicy { expected_version: Some(0), .. } => Command::CreatePreAuthKey {
            prefix: "0123456789ab".into(),
            hash: SecretHash::of("secret"),
            owner: Owner::User(UserId(1)),
            reusable: false,
            ephemeral: false,
            expiration: Some(BEGIN + Duration::from_secs(3600)),
            note: Default::default(),
            preapproved: false,
        },
        Command::CreatePreAuthKey { .. } => Command::CreateApiKey {
            prefix: "ba9876543210".into(),
            hash: SecretHash::of("api"),
            expiration: None,
            role: Role::Auditor,
            user: None,
            owner: "alice".into(),
        },
        Command::CreateApiKey { .. } => Command::RegisterWithKey {
            prefix: "0123456789ab".into(),
            hash: SecretHash::of("secret"),
            registration: Registration {
                machine_key: MachineKey([10; 32]),
                node_key: NodeKey([11; 32]),
                hostinfo: hostinfo("web"),
                cap_ver: CapVer(142),
                expiry: Some(BEGIN + Duration::from_secs(86400)),
                seed: 7,
                v4_pools: Vec::new(),
                renews: Default::default(),
                applies_key: Default::default(),
                ephemeral: false,
                lock: Default::default(),
            },
        },
        Command::RegisterWithKey { .. } => Command::StartLogin(PendingLogin {
            id: auth_id(),
            machine_key,
            node_key,
            hostinfo: hostinfo("laptop"),
            cap_ver: CapVer(142),
            expiry: None,
            source: "192.0.2.9".parse().unwrap(),
            created: BEGIN,
            deadline: BEGIN + Duration::from_secs(900),
            verdict: LoginDecision::Waiting,
            ephemeral: false,
            lock: Default::default(),
        }),
        Command::StartLogin(_) => Command::ApproveLogin {
            auth_id: auth_id(),
            user: UserId(1),
            owner: Owner::User(UserId(1)),
            method: RegisterMethod::Cli,
            policy_version: 1,
            seed: 8,
            v4_pools: Vec::new(),
            provider_expiry: None,
        },
        Command::ApproveLogin { .. } => Command::DecideLogin { auth_id: auth_id(), approve: false },
        Command::DecideLogin { .. } => Command::SetTags { id: NodeId(1), tags: tags(), policy_version: 1 },
        Command::SetTags { .. } => Command::SetApprovedRoutes { id: NodeId(1), routes: BTreeSet::from([route()]) },
        Command::SetApprovedRoutes { .. } => Command::ApproveRoutes {
            id: NodeId(1),
            owner: Owner::Tags(tags()),
            routes: BTreeSet::from(["10.2.0.0/16".parse().unwrap()]),
            policy_version: 1,
        },
        Command::ApproveRoutes { .. } => Command::RenameNode { id: NodeId(1), given_name: "chosen".into() },
        Command::RenameNode { .. } => {
            Command::SetNodeExpiry { id: NodeId(1), expiry: Expiry::At(BEGIN + Duration::from_secs(7200)) }
        }
        Command::SetNodeExpiry { .. } => {
            Command::ShortenExpiry { node_key, machine_key, expiry: BEGIN + Duration::from_secs(600) }
        }
        Command::ShortenExpiry { .. } => Command::Logout { node_key, machine_key },
        Command::Logout { .. } => Command::DeleteNode { id: NodeId(2) },
        Command::DeleteNode { .. } => Command::CloseSessionsOf { replica: ReplicaId(1), incarnation: 4 },
        Command::CloseSessionsOf { .. } => Command::Report(vec![
            ClientReport::Open { session: session(1), update: update() },
            ClientReport::Update(update()),
            ClientReport::Open {
                session: session(2),
                update: NodeUpdate { disco_key: None, hostinfo: None, ..update() },
            },
            ClientReport::Close { session: session(1) },
        ]),
        Command::Report(_) => {
            Command::SetStanding { replica: ReplicaId(1), incarnation: 5, standing: Standing::Leaving }
        }
        Command::SetStanding { .. } => {
            let probe = |number, answered| Probe { session: session(number), answered };
            Command::Probed(vec![probe(2, false), probe(1, true)])
        }
        Command::Probed(_) => Command::BackfillIps { seed: 9 },
        Command::BackfillIps { .. } => Command::ExpirePreAuthKey { id: AuthKeyId(1) },
        Command::ExpirePreAuthKey { .. } => Command::ExpireApiKey { id: ApiKeyId(1) },
        Command::ExpireApiKey { .. } => Command::UseApiKeys(BTreeSet::from([ApiKeyId(1)])),
        Command::UseApiKeys(_) => Command::Note(AdminAction {
            action: "replica.add".into(),
            subject: "replica 4".into(),
            detail: "at 192.0.2.4:7946".into(),
        }),
        Command::Note(_) => Command::DeletePreAuthKey { id: AuthKeyId(9) },
        Command::DeletePreAuthKey { .. } => Command::DeleteApiKey { id: ApiKeyId(9) },
        Command::DeleteApiKey { .. } => Command::DeleteUser { id: UserId(9) },
        Command::DeleteUser { .. } => Command::ReplicaRemoved(ReplicaId(7)),
        Command::ReplicaRemoved(_) => Command::PutPolicy {
            text: "{\"acls\":[]}".into(),
            author: "socket".into(),
            expected_version: Some(1),
            restores: None,
        },
        Command::PutPolicy { .. } => Command::StartSshCheck(SshCheck {
            id: check_id(),
            source: NodeId(1),
            destination: NodeId(1),
            local_user: "root".into(),
            period: Duration::from_secs(3600),
            policy_version: 2,
            created: BEGIN,
            deadline: BEGIN + Duration::from_secs(900),
            verdict: SshVerdict::Waiting,
        }),
        Command::StartSshCheck(_) => {
            Command::DecideSshCheck { auth_id: check_id(), approve: true, by: "socket".into() }
        }
        Command::DecideSshCheck { .. } => Command::Import {
            content: PackedImport::of(&import()),
            sealed: "sealed with the imported key".into(),
            with_policy: true,
            author: "root on replica 1".into(),
        },
        Command::Import { .. } => Command::AdoptKey { key: AdoptedKey::Api(ApiKeyId(1)), hash: SecretHash([9; 32]) },
        Command::AdoptKey { .. } => Command::StartBoundedLogin {
            login: PendingLogin {
                id: bounded_id(),
                machine_key: MachineKey([22; 32]),
                node_key: NodeKey([23; 32]),
                hostinfo: hostinfo("phone"),
                cap_ver: CapVer(142),
                expiry: None,
                source: "192.0.2.9".parse().unwrap(),
                created: BEGIN,
                deadline: BEGIN + Duration::from_secs(900),
                verdict: LoginDecision::Waiting,
                ephemeral: false,
                lock: Default::default(),
            },
            per_source: 1_000,
            in_all: 50_000,
        },
        Command::StartBoundedLogin { .. } => Command::AdvanceCertificate {
            id: CertificateId {
                directory: "https://ca.example.net/directory".into(),
                host_name: "vpn.example.net".into(),
            },
            step: CertificateStep::Ordered(CertificateOrder {
                url: "https://ca.example.net/order/7".into(),
                key: "a sealed key".into(),
                challenge: Some(CertificateChallenge { token: "token".into(), answer: "token.thumbprint".into() }),
            }),
        },
        Command::AdvanceCertificate { .. } => Command::Tick,
        // Commands that were added after the first release follow the commands of that release.
        Command::Tick => Command::CreateOauthClient {
            id: "00112233aabb".into(),
            hash: SecretHash::of("client"),
            scopes: BTreeSet::from(["auth_keys".parse().unwrap(), "devices:core:read".parse().unwrap()]),
            tags: tags(),
            note: KeyNote { creator: Some(UserId(1)), description: "Terraform".into(), ..KeyNote::default() },
        },
        Command::CreateOauthClient { .. } => Command::DeleteOauthClient { id: "445566ccddee".into() },
        Command::DeleteOauthClient { .. } => Command::RevokePreAuthKey { id: AuthKeyId(1) },
        Command::RevokePreAuthKey { .. } => Command::AdvanceInvitation {
            id: "2864434397".into(),
            step: InvitationStep::Issue {
                hash: SecretHash::of("invitation"),
                expires: BEGIN + Duration::from_secs(3600),
                replaces: Some(ReplicaId(3)),
            },
        },
        Command::AdvanceInvitation { .. } => Command::StartConsoleSession {
            session: ConsoleSession {
                id: "aabbccddeeff".into(),
                hash: SecretHash::of("session"),
                kind: ConsoleSessionKind::Browser,
                role: Role::Admin,
                owner: "alice".into(),
                created: Time::default(),
                expires: BEGIN + Duration::from_secs(86_400),
                issuer: Some(Issuer::Socket),
            },
            link: None,
        },
        Command::StartConsoleSession { .. } => Command::EndConsoleSession { id: "ffeeddccbbaa".into() },
        Command::EndConsoleSession { .. } => Command::PutAcmeChallenge {
            node: NodeId(1),
            digest: "LPJNul-wow4m6DsqxbninhsWHlwfp0JecwQzYpOLmCQ".parse().unwrap(),
            lifetime: Duration::from_secs(3600),
        },
        Command::PutAcmeChallenge { .. } => Command::EditDns {
            edit: DnsEdit::AddRecord(DnsRecord {
                name: "wiki.example.org".parse().unwrap(),
                data: RecordData::parse("CNAME", "web.example.org").unwrap(),
                public: false,
            }),
        },
        Command::EditDns { .. } => Command::SetNodeApproval { id: NodeId(1), approved: false },
        Command::SetNodeApproval { .. } => {
            Command::SetNodeAddresses { id: NodeId(1), addresses: vec!["fd7a:115c:a1e0::9".parse().unwrap()] }
        }
        Command::SetNodeAddresses { .. } => Command::ReleaseAddresses { prefix: "100.64.8.0/24".parse().unwrap() },
        Command::ReleaseAddresses { prefix } => {
            Command::ReserveAddresses { prefix: *prefix, comment: "servers".into() }
        }
        Command::ReserveAddresses { .. } => Command::PutWireguardPeers {
            peers: vec![WireguardPeer {
                name: "appliance".into(),
                public_key: NodeKey([77; 32]),
                owner: Owner::Tags(["tag:vpn".parse().unwrap()].into()),
                endpoints: vec!["192.0.2.1:51820".parse().unwrap()],
                hostinfo: Hostinfo::default(),
                settings: Wireguard {
                    masquerade_by_node: [(NodeId(1), Masquerade { ipv4: "10.0.0.2".parse().ok(), ipv6: None })].into(),
                    ..Wireguard::default()
                },
                v4_pools: Vec::new(),
            }],
            replace: false,
            seed: 1,
            policy_version: 2,
        },
        Command::PutWireguardPeers { .. } => Command::SetUserAccess {
            user: UserId(1),
            access: UserAccess {
                groups: ["group:staff@oidc".into()].into(),
                role: Role::NetworkAdmin,
                disabled: false,
            },
            token: Some(RefreshToken {
                issuer: "https://id.example.com".into(),
                subject: "1".into(),
                sealed: "c2VhbGVk".into(),
                refreshed: Time(1),
                client_id: None,
                grace: None,
                is_inconclusive: false,
            }),
            used_token: None,
        },
        Command::SetUserAccess { user, .. } => Command::SetUserDisabled { user: *user, disabled: true },
        // The log continues with `with_options` and `cluster_wide`.
        _ => return None,
    })
}
