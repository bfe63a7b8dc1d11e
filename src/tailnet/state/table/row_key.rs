//! The encoding of keys.

use crate::{ApiKeyId, AuthId, AuthKeyId, CertificateId, NodeId, ReplicaId, SessionId, UserId};
use ipnet::{IpNet, Ipv4Net, Ipv6Net};

/// A key with an order-preserving encoding.
pub(crate) trait RowKey: Ord + Clone + 'static {
    fn write(&self, bytes: &mut Vec<u8>);
    /// Decodes the output of [`RowKey::write`]. Returns `None` if the bytes are malformed.
    fn read(bytes: &[u8]) -> Option<Self>;

    fn bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.write(&mut bytes);
        bytes
    }
}

impl RowKey for () {
    fn write(&self, _: &mut Vec<u8>) {}
    fn read(bytes: &[u8]) -> Option<Self> {
        bytes.is_empty().then_some(())
    }
}

impl RowKey for u64 {
    fn write(&self, bytes: &mut Vec<u8>) {
        bytes.extend(self.to_be_bytes());
    }
    fn read(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(u64::from_be_bytes)
    }
}

impl RowKey for (u64, u64) {
    fn write(&self, bytes: &mut Vec<u8>) {
        self.0.write(bytes);
        self.1.write(bytes);
    }
    fn read(bytes: &[u8]) -> Option<Self> {
        let (a, b) = bytes.split_at_checked(8)?;
        Some((u64::read(a)?, u64::read(b)?))
    }
}

impl RowKey for (NodeId, NodeId) {
    fn write(&self, bytes: &mut Vec<u8>) {
        (self.0.0, self.1.0).write(bytes);
    }
    fn read(bytes: &[u8]) -> Option<Self> {
        let (a, b) = RowKey::read(bytes)?;
        Some((NodeId(a), NodeId(b)))
    }
}

macro_rules! id_row_key {
    ($($Id:ident)*) => {$(
        impl RowKey for $Id {
            fn write(&self, bytes: &mut Vec<u8>) {
                self.0.write(bytes);
            }
            fn read(bytes: &[u8]) -> Option<Self> {
                u64::read(bytes).map(Self)
            }
        }
    )*};
}
id_row_key!(UserId NodeId AuthKeyId ApiKeyId ReplicaId);

impl RowKey for SessionId {
    fn write(&self, bytes: &mut Vec<u8>) {
        self.node.write(bytes);
        self.replica.write(bytes);
        (self.incarnation, self.number).write(bytes);
    }
    fn read(bytes: &[u8]) -> Option<Self> {
        let (node, rest) = bytes.split_at_checked(8)?;
        let (replica, rest) = rest.split_at_checked(8)?;
        let (incarnation, number) = RowKey::read(rest)?;
        Some(Self { node: NodeId::read(node)?, replica: ReplicaId::read(replica)?, incarnation, number })
    }
}

impl RowKey for String {
    fn write(&self, bytes: &mut Vec<u8>) {
        bytes.extend(self.as_bytes());
    }
    fn read(bytes: &[u8]) -> Option<Self> {
        String::from_utf8(bytes.to_vec()).ok()
    }
}

impl RowKey for (ReplicaId, String) {
    fn write(&self, bytes: &mut Vec<u8>) {
        self.0.write(bytes);
        self.1.write(bytes);
    }
    fn read(bytes: &[u8]) -> Option<Self> {
        let (replica, text) = bytes.split_at_checked(8)?;
        Some((ReplicaId::read(replica)?, String::read(text)?))
    }
}

/// A zero byte separates the two fields, because it cannot occur in a URL.
impl RowKey for CertificateId {
    fn write(&self, bytes: &mut Vec<u8>) {
        bytes.extend([self.directory.as_bytes(), &[0], self.host_name.as_bytes()].concat());
    }
    fn read(bytes: &[u8]) -> Option<Self> {
        let (directory, host_name) = std::str::from_utf8(bytes).ok()?.split_once('\0')?;
        Some(Self { directory: directory.into(), host_name: host_name.into() })
    }
}

impl RowKey for AuthId {
    fn write(&self, bytes: &mut Vec<u8>) {
        bytes.extend(self.as_str().as_bytes());
    }
    fn read(bytes: &[u8]) -> Option<Self> {
        std::str::from_utf8(bytes).ok()?.parse().ok()
    }
}

impl RowKey for IpNet {
    fn write(&self, bytes: &mut Vec<u8>) {
        match self {
            IpNet::V4(net) => {
                bytes.push(4);
                bytes.extend(net.addr().octets());
            }
            IpNet::V6(net) => {
                bytes.push(6);
                bytes.extend(net.addr().octets());
            }
        }
        bytes.push(self.prefix_len());
    }
    fn read(bytes: &[u8]) -> Option<Self> {
        let (&family, rest) = bytes.split_first()?;
        let (&length, address) = rest.split_last()?;
        match family {
            4 => Some(IpNet::V4(Ipv4Net::new(<[u8; 4]>::try_from(address).ok()?.into(), length).ok()?)),
            6 => Some(IpNet::V6(Ipv6Net::new(<[u8; 16]>::try_from(address).ok()?.into(), length).ok()?)),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::stored_value;

    fn round_trip<K: RowKey + std::fmt::Debug>(keys: &[K]) {
        let stored: Vec<Vec<u8>> = keys
            .iter()
            .map(|key| {
                let mut bytes = Vec::new();
                key.write(&mut bytes);
                assert_eq!(K::read(&bytes).as_ref(), Some(key));
                bytes
            })
            .collect();
        assert!(keys.is_sorted(), "the input keys should be sorted: {keys:?}");
        assert!(stored.is_sorted(), "the encoding should preserve the order: {keys:?}");
    }

    /// A record as defined by an older release. `After` adds a newer release's fields.
    #[derive(Debug, PartialEq, serde::Serialize, serde::Deserialize)]
    struct Before {
        id: u64,
        name: Option<String>,
    }
    #[derive(Debug, PartialEq, serde::Serialize, serde::Deserialize)]
    struct After {
        id: u64,
        name: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        new_field: Option<u64>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        more: Vec<String>,
    }

    #[test]
    fn unset_new_field_keeps_encoding() {
        let (before, after) =
            (Before { id: 7, name: None }, After { id: 7, name: None, new_field: None, more: Vec::new() });
        assert_eq!(stored_value(&before), stored_value(&after));
        // Each release can read the other's record and writes back identical bytes.
        let read: After = serde_json::from_slice(&stored_value(&before)).expect("the record should parse");
        assert_eq!((&read, stored_value(&read)), (&after, stored_value(&before)));
        let read: Before = serde_json::from_slice(&stored_value(&after)).expect("the record should parse");
        assert_eq!((&read, stored_value(&read)), (&before, stored_value(&after)));
        let set = After { new_field: Some(0), ..after };
        assert_ne!(stored_value(&before), stored_value(&set), "setting a new field should change the encoding");
    }

    #[test]
    fn row_keys_round_trip_in_order() {
        round_trip(&[NodeId(0), NodeId(1), NodeId(255), NodeId(256), NodeId(u64::MAX)]);
        round_trip(&[(1, 9), (2, 3), (256, 0)]);
        round_trip(&["".to_owned(), "a".into(), "ab".into(), "b".into()]);
        round_trip(&[(ReplicaId(1), "b".to_owned()), (ReplicaId(2), "a".into()), (ReplicaId(256), String::new())]);
        let certificate =
            |directory: &str, name: &str| CertificateId { directory: directory.into(), host_name: name.into() };
        round_trip(&[certificate("https://ca", "b"), certificate("https://ca", "c"), certificate("https://ca/x", "a")]);
        let session = |node, replica, number| SessionId {
            node: NodeId(node),
            replica: ReplicaId(replica),
            incarnation: 7,
            number,
        };
        round_trip(&[session(1, 2, 300), session(1, 3, 2), session(2, 1, 1)]);
        let nets = ["0.0.0.0/0", "10.0.0.0/8", "10.0.0.0/24", "192.168.0.0/16", "::/0", "fd00::/8"];
        round_trip::<IpNet>(&nets.map(|net| net.parse().expect("a prefix")));
    }
}
