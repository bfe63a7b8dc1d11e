//! The connections that invitations and policies create between two tailnets.

use super::*;
use quorumscale_policy::Policy;
use quorumscale_policy::sharing::{self, Side};

/// `prod` has the tagged nodes db and web. `lab` has alice's laptop, bob's phone and the tagged node ci.
struct Pair {
    host: Host,
    prod: Tenant,
    lab: Tenant,
    db: NodeId,
    alice: UserId,
}

impl Pair {
    async fn new() -> Self {
        let host = Host::new();
        let (prod, lab) = (host.create("prod").await, host.create("lab").await);
        let tagged = |tag: &str| Owner::Tags([tag.parse().unwrap()].into());
        let alice = lab.world.user("alice").await;
        let db = prod.world.join("db", tagged("tag:db")).await;
        prod.world.join("web", tagged("tag:web")).await;
        lab.world.join("laptop", Owner::User(alice)).await;
        lab.world.join("phone", Owner::User(lab.world.user("bob").await)).await;
        lab.world.join("ci", tagged("tag:ci")).await;
        Self { host, prod, lab, db, alice }
    }

    /// Returns the connections to a port, in both directions.
    fn links(&self, port: u16) -> Vec<String> {
        let views = [&self.prod, &self.lab].map(|tenant| tenant.world.cluster.view());
        let policies = views.each_ref().map(|view| Policy::parse(view.policy().map_or("", |it| &it.text)).unwrap());
        let side = |n: usize| Side { state: &views[n], policy: &policies[n] };
        let name = |id| views.iter().find_map(|view| view.node(id)).unwrap().given_name.clone();
        let all = [(0, 1), (1, 0)].into_iter().flat_map(|(from, to)| sharing::links(side(from), side(to)).links);
        let open = all.filter(|link| link.permits.iter().any(|permit| permit.allows(6, port)));
        open.map(|link| format!("{} to {}", name(link.source), name(link.destination))).collect()
    }

    async fn share(&self) -> Value {
        self.share_ports(&["22"]).await
    }

    async fn share_ports(&self, ports: &[&str]) -> Value {
        let share = self.prod.ok("POST", "/shares", json!({"nodeId": self.db.to_string(), "ports": ports})).await;
        self.lab.ok("POST", "/shares/accept", self.acceptance(&share)).await;
        share
    }

    fn acceptance(&self, share: &Value) -> Value {
        json!({"code": share["url"], "userId": self.alice.to_string()})
    }
}

const NONE: [&str; 0] = [];

#[tokio::test]
async fn invitations_are_audited_as_differences() {
    let pair = Pair::new().await;
    let share = pair.prod.ok("POST", "/shares", json!({"nodeId": pair.db.to_string()})).await;
    let view = pair.prod.world.cluster.view();
    let changes = view.audit_changes(view.audit().next().unwrap().id);
    let node = changes.iter().find(|change| change.field == "node").unwrap();
    assert_eq!(node.target.to_string(), format!("share:{}", text(&share, "/id")));
    assert_eq!((&node.before, &node.after), (&Value::Null, &json!(pair.db.to_string())));
}

#[tokio::test]
async fn either_side_ends_an_invitation() {
    let pair = Pair::new().await;
    for side in [&pair.prod, &pair.lab] {
        let share = pair.share().await;
        assert_eq!(pair.links(22), ["laptop to db"]);
        side.ok("DELETE", &format!("/shares/{}", text(&share, "/id")), Value::Null).await;
        assert_eq!(pair.links(22), NONE);
        assert_eq!(pair.lab.ok("GET", "/shares", Value::Null).await["received"], json!([]));
        pair.lab.refuses("POST", "/shares/accept", pair.acceptance(&share), "ask for a new one").await;
    }
}

#[tokio::test]
async fn diagnosis_suggests_the_full_name_of_a_shared_node() {
    let pair = Pair::new().await;
    pair.share().await;
    let name = pair.lab.world.cluster.view().received_shares().next().unwrap().name.clone();
    let diagnosis = pair.lab.ok("POST", "/diagnose", json!({"source": "laptop", "destination": "db:22"})).await;
    assert!(diagnosis.to_string().contains(&format!("Did you mean {name}?")), "{diagnosis}");
}

#[tokio::test]
async fn deletions_end_shares() {
    let pair = Pair::new().await;
    pair.share().await;
    pair.prod.ok("DELETE", &format!("/node/{}", pair.db), Value::Null).await;
    pair.prod.ok("POST", "/trash/restore", json!({"targets": ["db"]})).await;
    assert_eq!(pair.links(22), NONE);
    pair.share().await;
    pair.host.root.ok("DELETE", "/tailnets/prod", Value::Null).await;
    pair.host.root.ok("POST", "/trash/purge", json!({"targets": ["tailnet:prod"]})).await;
    assert_eq!(pair.lab.ok("GET", "/shares", Value::Null).await["received"], json!([]));
}

#[tokio::test]
async fn codes_are_secret() {
    let pair = Pair::new().await;
    let share = pair.prod.ok("POST", "/shares", json!({"nodeId": pair.db.to_string()})).await;
    let auditor = pair.prod.world.api_key(json!({"role": "auditor"})).await;
    assert_eq!(auditor.ok(&pair.host.network, "GET", "/shares", Value::Null).await["sent"][0]["code"], Value::Null);
    let guess = json!({"url": format!("hskey-share-{}-{}", text(&share, "/id"), "0".repeat(32))});
    pair.lab.refuses("POST", "/shares/accept", pair.acceptance(&guess), "ask for a new one").await;
    pair.lab.refuses("DELETE", &format!("/shares/{}", text(&share, "/id")), Value::Null, "not found").await;
    pair.lab.refuses("POST", "/shares", json!({"nodeId": pair.db.to_string()}), "not found").await;
}

#[tokio::test]
async fn share_without_ports_opens_only_what_rules_allow() {
    let pair = Pair::new().await;
    pair.share_ports(&[]).await;
    assert_eq!(pair.links(22), NONE);
    let grants =
        json!([{"src": ["autogroup:shared"], "dst": ["*"], "ip": ["5432"]}, {"src": ["*"], "dst": ["*"], "ip": ["*"]}]);
    pair.prod.world.set_policy(json!({"tagOwners": {"tag:db": [], "tag:web": []}, "grants": grants})).await;
    assert_eq!((pair.links(5432), pair.links(22)), (vec!["laptop to db".into()], vec![]));
    pair.prod.world.set_policy(json!({"tagOwners": {"tag:db": [], "tag:web": []}, "grants": []})).await;
    assert_eq!([5432, 22].map(|port| pair.links(port).len()), [0, 0]);
}

#[tokio::test]
async fn policies_share_only_what_both_allow() {
    let pair = Pair::new().await;
    let id = |tenant: &Tenant| tenant.world.cluster.tailnet().to_string();
    let prod = json!({
        "tagOwners": {"tag:db": [], "tag:web": []},
        "externalTailnets": {"lab": {"externalID": id(&pair.lab), "allowIncomingConnections": true}},
        "grants": [
            {"src": ["group://lab/dev", "tag://lab/ci"], "dst": ["tag:db"], "ip": ["5432"]},
            {"src": ["*"], "dst": ["*"], "ip": ["*"]},
        ],
    });
    let mistyped = json!({"policy": prod.to_string().replace("lab/ci", "lab/tag:ci")});
    pair.prod.refuses("PUT", "/policy", mistyped, "as in tag://lab/ci").await;
    pair.prod.world.set_policy(prod).await;
    for (exposed, expected) in [
        (json!([]), &[][..]),
        (json!(["group:dev"]), &["laptop to db"]),
        (json!(["group:dev", "tag:ci"]), &["laptop to db", "ci to db"]),
    ] {
        let external = json!({"prod": {"externalID": id(&pair.prod), "allowExternalReferencesTo": exposed}});
        let groups = json!({"group:dev": ["alice@"]});
        pair.lab
            .world
            .set_policy(json!({"groups": groups, "tagOwners": {"tag:ci": []}, "externalTailnets": external}))
            .await;
        assert_eq!(pair.links(5432), expected);
        assert_eq!(pair.links(22), NONE);
    }
}

#[tokio::test]
async fn device_invites_have_tailscales_format() {
    let pair = Pair::new().await;
    let path = format!("/api/v2/device/{}/device-invites", pair.db);
    pair.prod.refuses("POST", &path, json!([{"email": "a@example.com"}]), "smtp.host").await;
    pair.prod.refuses("POST", &path, json!([{"allowExitNode": true}]), "not an approved exit node").await;
    let invite = pair.prod.ok("POST", &path, json!([{"multiUse": true}])).await[0].clone();
    let (accept, body) = ("/api/v2/device-invites/-/accept", json!({"invite": invite["inviteUrl"]}));
    pair.lab.refuses("POST", accept, body.clone(), "belongs to no user").await;
    let alice = pair.lab.world.api_key(json!({"owner": "alice"})).await;
    assert_eq!(alice.ok(&pair.host.network, "POST", accept, body).await["device"]["fqdn"], "db.prod.internal");
    let listed = &pair.prod.ok("GET", &path, Value::Null).await[0];
    assert_eq!((&listed["deviceId"], &listed["acceptedBy"]["loginName"]), (&json!(pair.db.0), &json!("alice")));
    let grants = json!([{"src": ["autogroup:shared"], "dst": ["*"], "ip": ["22"]}]);
    pair.prod.world.set_policy(json!({"grants": grants})).await;
    assert_eq!(pair.links(22), ["laptop to db"]);
    pair.prod.ok("DELETE", &format!("/api/v2/device-invites/{}", text(&invite, "/id")), Value::Null).await;
    assert_eq!(pair.links(22), NONE);
}

#[tokio::test]
async fn codes_end_with_their_creators_access() {
    let pair = Pair::new().await;
    let grace = pair.prod.world.user("grace").await;
    let key = pair.prod.world.api_key(json!({"owner": "grace"})).await;
    let body = json!({"nodeId": pair.db.to_string(), "isMultiUse": true});
    let share = key.ok(&pair.host.network, "POST", "/shares", body).await;
    pair.prod.world.cluster.write(Command::SetUserDisabled { user: grace, disabled: true }).await.unwrap();
    pair.lab.refuses("POST", "/shares/accept", pair.acceptance(&share), "ask for a new one").await;
}

#[tokio::test]
async fn previews_include_other_tailnets() {
    let pair = Pair::new().await;
    pair.share_ports(&[]).await;
    let owners = json!({"tag:db": [], "tag:web": []});
    let grants = json!([{"src": ["autogroup:shared"], "dst": ["tag:db"], "ip": ["443"]}]);
    pair.prod.world.set_policy(json!({"tagOwners": owners, "grants": grants})).await;
    let body = json!({"policy": json!({"tagOwners": owners, "grants": []}).to_string()});
    let comparison = pair.prod.ok("POST", "/policy/compare", body).await.to_string();
    assert!(comparison.contains("loses access to tag:db (443)") && !comparison.contains("gains"), "{comparison}");
    let impact = pair.prod.ok("POST", "/impact", json!({"targets": [format!("node:{}", pair.db)]})).await;
    assert!(impact.to_string().contains("revokes the shares with other tailnets of: db"), "{impact}");
}

#[tokio::test]
async fn share_opens_only_its_ports() {
    let pair = Pair::new().await;
    let request = |ports: &str| json!({"nodeId": pair.db.to_string(), "ports": [ports]});
    pair.prod.refuses("POST", "/shares", request("90-80"), "90-80").await;
    let share = pair.prod.ok("POST", "/shares", request("5432-5433")).await;
    let offer = pair.lab.ok("POST", "/shares/preview", json!({"code": share["code"]})).await;
    assert!(text(&offer, "/node").starts_with("db") && offer["ports"][0] == "5432-5433", "{offer}");
    pair.lab.ok("POST", "/shares/accept", pair.acceptance(&share)).await;
    assert_eq!([22, 5433, 5434].map(|port| pair.links(port).len()), [0, 1, 0]);
}

#[tokio::test]
async fn import_ends_shares_that_only_one_side_has() {
    use quorumscale_state::tailnets::{PackedTailnet, TailnetEdit};
    for (is_sender, was_shared, is_shared) in (0..8).map(|bits| (bits & 1 > 0, bits & 2 > 0, bits & 4 > 0)) {
        let pair = Pair::new().await;
        let share = if was_shared { pair.share().await } else { Value::Null };
        let exported = if is_sender { &pair.prod } else { &pair.lab }.world.cluster.view();
        match (was_shared, is_shared) {
            (false, true) => _ = pair.share().await,
            (true, false) => _ = pair.lab.ok("DELETE", &format!("/shares/{}", text(&share, "/id")), Value::Null).await,
            _ => {}
        }
        let (content, sealed_key) = (PackedTailnet::of(&exported), exported.tailnet().unwrap().sealed_key.clone());
        let import = TailnetEdit::Import { content, sealed_key, name: None, replace: true };
        pair.host.root.cluster.submit(Default::default(), quorumscale_state::Command::Tailnet(import)).await.unwrap();
        let recipients = pair.prod.world.cluster.view().shares().flat_map(|it| &it.recipients).count();
        let received = pair.lab.world.cluster.view().received_shares().count();
        assert_eq!(
            [recipients, received],
            [usize::from(was_shared && is_shared); 2],
            "{is_sender} {was_shared} {is_shared}"
        );
    }
}
