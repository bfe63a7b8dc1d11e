//! Commands for Tailscale Services.

use quorumscale_state::{
    AdvertisedService, Advertisement, AutoApprovals, ClientReport, Command, HostDecision, NodeId, NodeUpdate, Owner,
    ReplicaId, ServiceEdit, ServiceName, ServicePorts, ServicePrecondition, ServiceSpec, SessionId,
};
use quorumscale_tailcfg::{CapVer, NodeKey};
use std::time::Duration;

/// The node that `retried_login` registers.
const HOST: NodeId = NodeId(4);

/// Returns commands that leave a record in each of the service tables. `first` is the log index of the first command.
pub(super) fn commands(first: u64) -> Vec<Command> {
    let name = |text: &str| text.parse::<ServiceName>().unwrap();
    let put = |service, rename_to: Option<&str>, addresses: &[&str], spec, expect| ServiceEdit::Put {
        name: name(service),
        rename_to: rename_to.map(name),
        addresses: addresses.iter().map(|address| address.parse().unwrap()).collect(),
        spec: Box::new(spec),
        expect,
    };
    let ports = vec!["tcp:443".parse().unwrap(), "udp:50-60".parse().unwrap()];
    let web = ServiceSpec {
        ports: ServicePorts::Required(ports.clone()),
        tags: super::tags().into_iter().collect(),
        comment: "The shop".into(),
        display_name: "Web".into(),
        annotations: [("example.com/owner".into(), r#"{"id":"1"}"#.into())].into(),
    };
    let forwarded = || ServiceSpec { ports: ServicePorts::DoNotValidate, ..ServiceSpec::default() };
    let services = [("svc:web", ports), ("svc:db", Vec::new())];
    let services = services.map(|(service, ports)| (name(service), AdvertisedService { ports, active: true })).into();
    let decide = |service, decision| ServiceEdit::DecideHost { name: name(service), node: HOST, decision };
    let edits = [
        put("svc:web", None, &["100.64.7.7"], web, ServicePrecondition::Absent),
        put("svc:old", None, &[], forwarded(), ServicePrecondition::Version(0)),
        put("svc:old", Some("svc:db"), &[], forwarded(), ServicePrecondition::Any),
        put("svc:gone", None, &[], ServiceSpec::default(), ServicePrecondition::Any),
        ServiceEdit::Advertise { node: HOST, advertisement: Advertisement { hash: "00".repeat(32), services } },
        decide("svc:gone", HostDecision::Reject),
        decide("svc:gone", HostDecision::Reset),
        ServiceEdit::Delete { name: name("svc:gone"), expect: ServicePrecondition::Any },
        decide("svc:db", HostDecision::Approve),
        ServiceEdit::AutoApprove(AutoApprovals {
            approve: [(name("svc:web"), HOST)].into(),
            revoke: [(name("svc:db"), HOST)].into(),
            policy_version: 4,
            service_versions: [(name("svc:web"), first), (name("svc:db"), first + 2)].into(),
            owners: [(HOST, Owner::Tags(super::tags()))].into(),
        }),
        ServiceEdit::Rebalance { name: name("svc:web") },
        ServiceEdit::PutAcmeChallenge {
            name: name("svc:web"),
            node: HOST,
            digest: "a".repeat(43).parse().unwrap(),
            lifetime: Duration::from_secs(3600),
        },
    ];
    edits.into_iter().map(|edit| Command::EditServices { edit }).chain([connect_host()]).collect()
}

fn connect_host() -> Command {
    let session = SessionId { node: HOST, replica: ReplicaId(1), incarnation: 5, number: 9 };
    let update = NodeUpdate {
        node: HOST,
        node_key: NodeKey([92; 32]),
        cap_ver: CapVer(142),
        disco_key: None,
        endpoints: None,
        hostinfo: None,
    };
    Command::Report(vec![ClientReport::Open { session, update }])
}
