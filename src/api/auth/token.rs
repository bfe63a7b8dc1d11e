//! OAuth tokens: what programs show to the API, for an hour each.
//!
//! A token says itself whose it is, what it is for and until when, with a code that only this cluster's replicas can
//! make. So every replica knows a token at once, nothing is written when one is given or deleted at its end, and no
//! number of them fills the state. It is good as long as its client is there.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use quorumscale_cluster::Cluster;
use quorumscale_state::{OauthClient, Scope, Tag, Time};
use quorumscale_util::sensitive::Sensitive;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

/// What a token's text starts with, as in Headscale.
pub const START: &str = "hskey-oauthtok-";

/// How long a token is good: an hour, as Tailscale's are.
pub const LIFETIME: Duration = Duration::from_secs(60 * 60);

/// What the codes are for, among all that is derived from the cluster's secret.
const LABEL: &str = "oauth token";

/// What a token says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// The id of its client.
    pub client: String,
    pub until: Time,
    /// `None`: all that the client has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scopes: Option<BTreeSet<Scope>>,
    /// `None`: all that the client has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tags: Option<BTreeSet<Tag>>,
}

/// What a token lets its holder do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    pub scopes: BTreeSet<Scope>,
    pub tags: BTreeSet<Tag>,
}

impl Token {
    /// The text that its holder sends: what it says, `.`, and the code.
    pub fn write(&self, cluster: &Cluster) -> Sensitive<String> {
        let said = BASE64.encode(serde_json::to_vec(self).expect("texts and numbers can be JSON"));
        let code = BASE64.encode(*code(cluster, &said));
        Sensitive::new(format!("{START}{said}.{code}"))
    }

    /// `None`: no replica of this cluster made it.
    pub fn read(cluster: &Cluster, text: &str) -> Option<Self> {
        let (said, shown) = text.strip_prefix(START)?.split_once('.')?;
        let shown: [u8; 32] = BASE64.decode(shown).ok()?.try_into().ok()?;
        if code(cluster, said) != Sensitive::new(shown) {
            return None;
        }
        serde_json::from_slice(&BASE64.decode(said).ok()?).ok()
    }

    /// What it lets its holder do; `client` is its client.
    pub fn grant(self, client: &OauthClient) -> Grant {
        Grant {
            scopes: self.scopes.unwrap_or_else(|| client.scopes.clone()),
            tags: self.tags.unwrap_or_else(|| client.tags.clone()),
        }
    }
}

fn code(cluster: &Cluster, said: &str) -> Sensitive<[u8; 32]> {
    Sensitive::new(cluster.derive(LABEL, said.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::World;

    #[tokio::test]
    async fn a_token_is_known_to_its_cluster_alone_and_cannot_be_changed() {
        let (here, elsewhere) = (World::new().cluster, World::new().cluster);
        let token = Token {
            client: "0123456789ab".into(),
            until: Time(7),
            scopes: Some(BTreeSet::from(["auth_keys:read".parse().unwrap()])),
            tags: None,
        };
        let text = token.write(&here);
        assert_eq!(Token::read(&here, &text), Some(token.clone()));
        assert_eq!(Token::read(&elsewhere, &text), None);
        let wider = Token { scopes: None, ..token };
        let (said, _) =
            wider.write(&elsewhere).split_once('.').map(|(said, code)| (said.to_owned(), code.len())).unwrap();
        let (_, code) = text.split_once('.').unwrap();
        assert_eq!(Token::read(&here, &format!("{said}.{code}")), None, "the code is of what it says");
        for text in ["", START, "hskey-oauthtok-x.y", &text[..text.len() - 1], &text[1..]] {
            assert_eq!(Token::read(&here, text), None, "{text}");
        }
    }
}
