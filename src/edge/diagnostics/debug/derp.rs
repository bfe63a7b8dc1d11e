//! The debug page that shows the DERP map sent to clients.

use super::{DebugContext, DebugPage, NodeQuery};
use quorumscale_derp::debug_text;
use quorumscale_tailcfg::{DerpNode, DerpRegion};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// Renders `/debug/derp`.
pub fn page(ctx: &DebugContext, _: &NodeQuery) -> DebugPage {
    let regions = regions(ctx);
    let mut text = format!("{} regions\n", regions.len());
    for (id, region) in &regions {
        let hosts: Vec<&str> = region.nodes.iter().map(|node| node.host_name.as_str()).collect();
        text += &format!("  {id:5}  {}  {:?}  {}\n", region.region_code, region.region_name, hosts.join(" "));
    }
    text += "\n";
    text += &ctx.relay.as_ref().map_or("This replica has no relay.\n".into(), debug_text);
    let json: Map<String, Value> = regions
        .iter()
        .map(|(id, region)| {
            let nodes = region.nodes.iter().map(|node| {
                json!({
                    "name": node.name, "hostname": node.host_name, "derp_port": node.derp_port, "stun_port": node.stun_port,
                })
            });
            let nodes = Value::Array(nodes.collect());
            (id.to_string(), json!({ "region_id": id, "region_name": region.region_name, "nodes": nodes }))
        })
        .collect();
    DebugPage::Both(text, json!({ "configured": !json.is_empty(), "total_regions": json.len(), "regions": json }))
}

/// Returns the regions sent to clients: the replicas' regions and the configured ones.
pub fn regions(ctx: &DebugContext) -> BTreeMap<u32, DerpRegion> {
    let mut regions = ctx.derp_map.borrow().regions.clone();
    for relay in ctx.cluster.view().replicas().filter_map(|replica| replica.relay.as_ref()) {
        let node = DerpNode {
            name: relay.region_id.to_string(),
            region_id: relay.region_id,
            host_name: relay.host_name.clone(),
            stun_port: relay.stun_port.into(),
            derp_port: relay.derp_port,
            ..DerpNode::default()
        };
        let region = DerpRegion {
            region_id: relay.region_id,
            region_code: relay.region_code.clone(),
            region_name: relay.region_name.clone(),
            nodes: vec![node],
            ..DerpRegion::default()
        };
        regions.insert(relay.region_id, region);
    }
    regions
}
