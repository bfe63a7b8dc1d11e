//! The codes of share invitations, which are the only way for one tailnet to learn about another's node.

use crate::{Cluster, Unavailable};
use quorumscale_state::sharing::{Share, login_name};
#[allow(clippy::disallowed_types, reason = "connects tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{NodeId, TailnetId, UserId};
use quorumscale_util::sensitive::Sensitive;

const PREFIX: &str = "hskey-share-";

/// The details that an invitation reveals to its holder.
pub struct Offer {
    pub share: u64,
    pub node: NodeId,
    pub name: String,
    pub full_name: String,
    pub os: String,
    pub allows_exit_node: bool,
    pub ports: Vec<(u16, u16)>,
    pub tailnet: String,
    pub is_open: bool,
    /// The ID and the login name of the user who created the invitation.
    pub sharer: Option<(UserId, String)>,
}

impl Cluster {
    /// Returns the secret code of one of this tailnet's invitations.
    pub fn share_code(&self, id: u64) -> Option<Sensitive<String>> {
        Some(self.code_of(self.view().share(id)?))
    }

    fn code_of(&self, share: &Share) -> Sensitive<String> {
        let secret =
            self.replica.keys.derive("share invitation", format!("{} {}", share.id, share.terms.node).as_bytes());
        Sensitive::new(format!("{PREFIX}{}-{}", share.id, hex::encode(&secret[..16])))
    }

    /// Looks up an invitation by its code, or by a link that contains it.
    pub async fn open_share(&self, text: &str) -> Result<Option<Offer>, Unavailable> {
        let root = Box::pin(self.replica.reader.linearizable()).await?;
        let offer = || {
            let code = quorumscale_util::typed::code(text, PREFIX)?;
            let id = code[PREFIX.len()..].split_once('-')?.0.parse().ok()?;
            let state = root.of_tailnet(TailnetId::owning(id))?;
            let share = state.share(id).filter(|share| self.code_of(share) == code)?;
            let node = state.node(share.terms.node)?;
            Some(Offer {
                share: id,
                node: node.id,
                name: node.given_name.clone(),
                full_name: state.domain_name(node).unwrap_or_else(|| node.given_name.clone()),
                os: node.hostinfo.os.clone(),
                allows_exit_node: share.terms.allows_exit_node,
                ports: share.ports(state),
                tailnet: state.tailnet_name().into(),
                is_open: share.is_open(self.now()),
                sharer: share.terms.sharer.and_then(|id| Some((id, login_name(state.user(id)?).to_owned()))),
            })
        };
        Ok(offer())
    }
}
