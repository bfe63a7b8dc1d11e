//! Prepares a cluster for `debug swarm --policy fleet`.

use super::keys::{CreatedKey, KEY_CONCURRENCY, create_key};
use crate::cli::client::Client;
use crate::cli::error::Error;
use futures::{StreamExt, TryStreamExt};
use quorumscale_api::route::V1;
use quorumscale_swarm::AuthKeys;
use quorumscale_swarm::fleet::{self, FleetOwner};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Sets the fleet's policy, and creates its users and a key for each owner. Returns the created keys and the key to use
/// for each node.
pub(super) async fn prepare(client: &Client, nodes: usize) -> Result<(Vec<CreatedKey>, AuthKeys), Error> {
    let status: Value = client.call("getting cluster status", V1::getCluster).await?;
    if status["nodes"] != 0 {
        return Err(Error::message(format!(
            "--policy fleet replaces the policy and requires an empty cluster, but this one has {} nodes",
            status["nodes"]
        )));
    }
    set_policy(client, fleet::first_policy(nodes)).await?;
    let create = |owner: FleetOwner| async move {
        let body = match &owner {
            FleetOwner::Tag(tag) => json!({ "aclTags": [tag], "reusable": true }),
            FleetOwner::User(name) => {
                let created: Value = client.send("creating user", V1::createUser, &json!({ "name": name })).await?;
                json!({ "user": created["user"]["id"], "reusable": true })
            }
        };
        Ok::<_, Error>((owner, create_key(client, body).await?))
    };
    let owners: BTreeSet<FleetOwner> = (0..nodes).map(fleet::owner).collect();
    let keys: BTreeMap<_, _> =
        futures::stream::iter(owners).map(create).buffer_unordered(KEY_CONCURRENCY).try_collect().await?;
    let node_keys = (0..nodes).map(|node| keys[&fleet::owner(node)].key.clone()).collect();
    Ok((keys.into_values().collect(), AuthKeys::Each(node_keys)))
}

pub(super) async fn set_policy(client: &Client, text: String) -> Result<(), Error> {
    client.send::<Value>("setting the policy", V1::setPolicy, &json!({ "policy": text })).await.map(drop)
}
