//! Drills with restored and recovered clusters, and with servers that return with old data.
//!
//! Each drill starts a new [`Site`]. Only one cluster may change its DNS records and send its webhooks, stock clients
//! must follow that cluster, and a revoked auth key must not work anywhere.

mod site;

use crate::support::{Knot, eventually};
use site::{NAME, Site, TIMEOUT};
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::process::Command;
use std::time::{Duration, Instant};

/// The ports that the first policy and its replacement allow.
const OLD_PORT: &str = "40001";
const NEW_PORT: &str = "40002";

#[derive(Clone, Copy)]
enum Drill {
    Rehearsal,
    Unconfirmed,
    Recovery,
    Siblings,
    Divergence,
    OldPolicyFile,
}

const DRILLS: [(&str, Drill); 6] = [
    ("copies: a restore is rehearsed", Drill::Rehearsal),
    ("copies: a restore is confirmed later", Drill::Unconfirmed),
    ("copies: lost replicas return after a recovery", Drill::Recovery),
    ("copies: an earlier restore returns", Drill::Siblings),
    ("copies: a majority starts without a revocation", Drill::Divergence),
    ("copies: a new replica has an old policy file", Drill::OldPolicyFile),
];

pub fn names() -> impl Iterator<Item = &'static str> {
    DRILLS.into_iter().map(|(name, _)| name)
}

/// Runs the drills whose name contains `wanted`, and returns true. Panics if one fails.
pub async fn run(wanted: &str) -> bool {
    for (name, drill) in DRILLS.into_iter().filter(|(name, _)| name.contains(wanted)) {
        println!("{name}");
        let started = Instant::now();
        let site = &mut Site::start(policy(OLD_PORT)).await;
        match drill {
            Drill::Rehearsal => rehearse(site).await,
            Drill::Unconfirmed => confirm_later(site).await,
            Drill::Recovery => return_after_recovery(site).await,
            Drill::Siblings => return_after_second_restore(site).await,
            Drill::Divergence => diverge(site).await,
            Drill::OldPolicyFile => join_with_old_policy(site).await,
        }
        println!("  passed in {} s", started.elapsed().as_secs());
    }
    true
}

async fn rehearse(site: &mut Site) {
    let (copy, _resolver) = start_in_lab(site, "--rehearse").await;
    site.cluster.refuses(copy, "cluster confirm --force", "rehearsal");
    site.assert_sole_owner(1..=3).await;
    site.assert_serves_desk(1).await;
}

async fn confirm_later(site: &mut Site) {
    let (copy, _resolver) = start_in_lab(site, "").await;
    site.assert_sole_owner(1..=3).await;
    site.assert_serves_desk(1).await;

    (1..=3).for_each(|id| site.cluster.kill(id));
    site.cluster.cli(copy, "cluster confirm --force");
    site.wait_for_owner(copy..=copy).await;
    site.desk.restart().await;
    site.assert_serves_desk(copy).await;
}

/// Starts a copy whose resolver maps the name to the copy itself. Checks that it serves a client, and queues an event.
async fn start_in_lab(site: &mut Site, flags: &str) -> (u64, Knot) {
    let backup = site.back_up();
    let (copy, address) = (site.restore(&backup, flags), SocketAddr::from(([127, 0, 0, 1], 5353)));
    let record = format!("{NAME}. A {}", site.cluster.address(copy));
    let resolver = Knot::start(site.cluster.network().command(copy), address, &record).await;
    site.cluster.reconfigure(copy, &format!("['{}']", site.name_server()), &format!("['{address}']"));
    // The lab uses production's configuration. A replica that reaches another cluster in `cluster.peers` doesn't start.
    (1..=3).for_each(|id| site.cluster.network().partition(copy, id));
    site.cluster.start_replica(copy);
    site.cluster.healthy().await;
    site.join(Some(copy)).await.expect("a copy serves the clients that reach it");
    site.cause_event(copy);
    (copy, resolver)
}

async fn return_after_recovery(site: &mut Site) {
    (2..=3).for_each(|id| site.cluster.kill(id));
    site.recover(1).await;
    revoke_and_boot(site, 1, 2..=3).await;
}

async fn return_after_second_restore(site: &mut Site) {
    let backup = site.back_up();
    (1..=3).for_each(|id| site.cluster.kill(id));
    let first = site.restore(&backup, "--production");
    site.cluster.start_replica(first);
    site.cluster.healthy().await;
    site.grow(first).await;
    let last = site.grow(first).await;
    site.wait_for_owner(first..=last).await;

    (first..=last).for_each(|id| site.cluster.kill(id));
    let second = site.restore(&backup, "--production");
    site.cluster.start_replica(second);
    revoke_and_boot(site, second, first + 1..=last).await;
}

/// Revokes the key on a new cluster, and boots a majority of an older one that can't reach it.
async fn revoke_and_boot(site: &mut Site, owner: u64, old: RangeInclusive<u64>) {
    site.cluster.healthy().await;
    site.wait_for_owner(owner..=owner).await;
    site.revoke_key(owner);
    for id in old.clone() {
        site.cluster.network().partition(owner, id);
        site.cluster.start_replica(id);
    }
    site.assert_sole_owner(owner..=owner).await;
    for id in old.clone() {
        let has_stepped_aside = || site.cluster.log(id).contains("a restored cluster has taken over");
        eventually(&format!("replica {id} steps aside"), TIMEOUT, has_stepped_aside).await;
    }
    site.assert_key_is_revoked(old).await;
    site.desk.restart().await;
    site.assert_serves_desk(owner).await;
}

/// After a power failure, replica 2 starts from an older disk snapshot and replica 3 lags. Only 1 has the revocation.
async fn diverge(site: &mut Site) {
    let (data, image) = (site.cluster.replica_dir(2).join("data"), site.cluster.replica_dir(2).join("image"));
    (2..=3).for_each(|id| site.cluster.kill(id));
    assert!(Command::new("cp").arg("-a").args([&data, &image]).status().is_ok_and(|status| status.success()));
    site.cluster.start_replica(2);
    site.cluster.healthy().await;
    site.revoke_key(1);
    // This write syncs the record that the revocation is committed.
    site.cause_event(1);
    (1..=2).for_each(|id| site.cluster.kill(id));
    std::fs::remove_dir_all(&data).and_then(|()| std::fs::rename(image, data)).expect("the data can be replaced");
    (2..=3).for_each(|id| site.cluster.start_replica(id));
    site.cluster.healthy().await;
    site.cause_event(2);

    site.cluster.start_replica(1);
    site.cluster.status_contains(2, "NO WRITES", true).await;
    site.cluster.status_contains(1, "diverged", true).await;
    site.cluster.refuses(2, "users create late", "diverged");

    (2..=3).for_each(|id| site.cluster.kill(id));
    site.recover(1).await;
    site.cluster.healthy().await;
    site.wait_for_owner(1..=1).await;
    site.assert_key_is_revoked(1..=1).await;
    site.desk.restart().await;
    site.assert_serves_desk(1).await;
}

async fn join_with_old_policy(site: &mut Site) {
    for id in 1..=3 {
        std::fs::write(site.cluster.replica_dir(id).join("policy.hujson"), policy(NEW_PORT)).expect("a policy file");
    }
    eventually("the client has the new policy", TIMEOUT, || site.desk.packet_filter().contains(NEW_PORT)).await;
    // A new server gets the policy with which the site started.
    let new = site.grow(1).await;
    site.cluster.healthy().await;
    site.cluster.cli(1, &format!("cluster transfer-leader {new}"));
    for _ in 0..100 {
        assert!(!site.desk.packet_filter().contains(OLD_PORT), "the old file became the cluster's policy");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    site.assert_serves_desk(new).await;
}

fn policy(port: &str) -> String {
    format!(r#"{{"grants": [{{"src": ["*"], "dst": ["*"], "ip": ["{port}"]}}]}}"#)
}
