//! The keys that say how clients reach the cluster.

use crate::config::ClientAccessConfig;
use crate::config::reader::Reader;

pub(super) fn client_access(reader: &mut Reader) -> ClientAccessConfig {
    ClientAccessConfig {
        virtual_ip: reader.parsed("cluster.virtual_ip", "must be an IP address, such as 192.168.1.100"),
        interface: reader.non_empty("cluster.virtual_ip_interface"),
        load_balancer: reader.boolean("cluster.load_balancer").unwrap_or(false),
    }
}
