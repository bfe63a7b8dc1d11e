//! Name servers for some nodes only.

use crate::support::{Cluster, Tailscaled};

const NETMAP: &[&str] = &["debug", "netmap"];
const POLICY: &str = r#"{
  "groups": {"group:kids": ["bob@"]},
  "dns": [{
    "name": "family", "groups": ["group:kids"], "nameservers": ["192.0.2.3"], "overrideLocalDNS": true,
    "split": {"school.example": ["192.0.2.4"]}, "searchDomains": ["home.example"],
  }],
}"#;

#[tokio::test(flavor = "multi_thread")]
async fn profile_follows_group_membership() {
    let cluster = Cluster::start(1).await;
    cluster.cli(1, "tailnets create acme");
    for tailnet in ["default", "acme"] {
        let cli = |line: &str| cluster.cli(1, &format!("--tailnet {tailnet} {line}"));
        let set_policy = |text: &str| cli(&format!("policy set -f {}", cluster.file("policy", text)));
        cli("settings set dns.nameservers.global 192.0.2.1");
        let (laptop, tablet) = (Tailscaled::start().await, Tailscaled::start().await);
        for (client, name, user) in [(&laptop, "laptop", "alice"), (&tablet, "tablet", "bob")] {
            cli(&format!("users create {user}"));
            client.join(&cluster.url(1), name, &cli(&format!("preauthkeys create --user {user}")), &[]);
        }
        set_policy(POLICY);
        for text in ["192.0.2.3", "192.0.2.4", "home.example"] {
            tablet.prints(NETMAP, text).await;
            laptop.omits(NETMAP, text).await;
        }
        tablet.omits(NETMAP, "192.0.2.1").await;
        assert!(cli("diagnose tablet laptop").contains("family"));

        cli("groups add-members kids alice");
        laptop.prints(NETMAP, "192.0.2.3").await;
        cli("groups remove-members kids bob");
        tablet.prints(NETMAP, "192.0.2.1").await;

        set_policy(r#"{"dns": [{"nodes": ["100.64.0.2"], "nameservers": []}]}"#);
        tablet.omits(NETMAP, "192.0.2.").await;
        laptop.prints(NETMAP, "192.0.2.1").await;
    }
}
