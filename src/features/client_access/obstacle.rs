//! The reasons why a replica cannot hold the virtual IP.

use super::host::MacAddress;
use std::io;
use std::net::{IpAddr, SocketAddr};

/// Each message completes "Replica N cannot hold the virtual IP: ", and includes the fix.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    #[error(
        "it lacks the capabilities CAP_NET_ADMIN and CAP_NET_RAW. On its machine, run \
         \"sudo /usr/share/quorumscale/allow-virtual-ip\", or add both capabilities to its container"
    )]
    NotPermitted,
    #[error(
        "it listens only on {listener}. Set listen_addr to \"{wildcard}\" in its configuration file and restart it"
    )]
    NotListening { listener: SocketAddr, wildcard: SocketAddr },
    #[error(
        "none of its network interfaces is on the subnet of {0}. Choose an address on the replicas' subnet, or set \
         cluster.virtual_ip_interface in its configuration file"
    )]
    NoSubnet(IpAddr),
    #[error("it has no network interface named {0:?}. Correct cluster.virtual_ip_interface in its configuration file")]
    NoSuchInterface(String),
    #[error("its network interface {0} is down. Bring the interface up, or check the cable")]
    InterfaceDown(String),
    #[error(
        "its network interface {0} is not an Ethernet interface, so the address cannot be announced there. Set \
         cluster.virtual_ip_interface, or use a DNS name or a load balancer instead"
    )]
    NotEthernet(String),
    #[error("{0} is the network or broadcast address of its subnet. Set cluster.virtual_ip to an unused host address")]
    NotAHostAddress(IpAddr),
    #[error(
        "{0} is already configured on its machine. Give the machine a different address and remove this one, or set \
         cluster.virtual_ip to an unused address"
    )]
    Configured(IpAddr),
    #[error(
        "{address} is in use by the host with MAC address {owner}. Remove the address from that host, or set \
         cluster.virtual_ip to an unused address"
    )]
    InUse { address: IpAddr, owner: MacAddress },
    #[error("{action} failed: {error}. Check its machine's network configuration; the replica keeps retrying")]
    System { action: &'static str, error: String },
}

impl Obstacle {
    /// Returns a function that converts the error of a system call.
    pub(super) fn while_doing(action: &'static str) -> impl Fn(io::Error) -> Self {
        move |error| match error.raw_os_error() {
            // systemd's RestrictAddressFamilies causes the second error.
            Some(libc::EPERM | libc::EAFNOSUPPORT) => Self::NotPermitted,
            _ => Self::System { action, error: error.to_string() },
        }
    }
}
