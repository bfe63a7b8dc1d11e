//! How clients reach the cluster.

use serde::{Deserialize, Serialize};

/// The replica that holds the virtual IP.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualIpLease {}

/// How clients reach one replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaAccess {}

/// A change to the records above.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientAccessEdit {}
