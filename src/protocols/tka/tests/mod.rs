mod differential;
mod encoding;
mod fuzz;
mod log;
mod signatures;

use crate::cbor::Structure;
use crate::signature::{Claim, Layer};
use crate::testing::*;
use crate::*;
use quorumscale_tailcfg::NodeKey;

const NO_OP: Action = Action::NoOp { kind: 3 };

fn node(n: u8) -> NodeKey {
    NodeKey([n; 32])
}

/// Returns metadata of `size` + 3 bytes, whose canonical order differs from its alphabetical order.
fn meta(size: usize) -> std::collections::BTreeMap<String, String> {
    [("aa".into(), "x".repeat(size)), ("b".into(), String::new())].into()
}
