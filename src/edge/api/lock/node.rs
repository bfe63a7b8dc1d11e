//! Describes one node's signature.

use quorumscale_state::tka::LockKey;
use quorumscale_state::{Node, State as View};

/// The rotation key for a node without a lock key. It is not a point on the curve, so no signature verifies with it.
/// The client's default of 32 zero bytes is a point of small order, for which anyone can create signatures.
const NO_ROTATION: LockKey = {
    let mut bytes = [0; 32];
    bytes[0] = 2;
    LockKey(bytes)
};

/// Returns the command that signs a node, if the node is locked out or will be at its next login.
pub fn sign_command(view: &View, node: &Node) -> Option<String> {
    view.lock_log()?;
    let rotation_key = match (view.is_locked_out(node.id), view.lock_key(node.id)) {
        (true, None) => NO_ROTATION,
        (is_locked_out, Some(key)) if is_locked_out || lacks_rotation_key(view, node) => key,
        _ => return None,
    };
    Some(format!("tailscale lock sign {} {rotation_key}", node.node_key))
}

/// Returns the trusted key that a node's signature depends on.
pub fn signed_by(view: &View, node: &Node) -> Option<String> {
    view.node_signature(node.id).filter(|_| view.is_signed(node.id)).map(|signature| signature.signer().to_string())
}

/// Returns true if a client cannot renew its signature when it logs in again. While the lock is disabled, this applies
/// to the signature that `tailscale lock init` would create.
pub(super) fn lacks_rotation_key(view: &View, node: &Node) -> bool {
    if node.wireguard.is_some() {
        return false;
    }
    let own_key = view.lock_key(node.id);
    if view.lock_log().is_none() {
        return own_key.is_none();
    }
    // Any other kind of signature was renewed before, or is renewed with its signed auth key.
    let direct = view.node_signature(node.id).filter(|signature| signature.is_direct());
    let is_unusable = |key| key == NO_ROTATION || own_key.is_some_and(|own| own != key);
    direct.is_some_and(|signature| signature.wrapping_key().is_none_or(is_unusable)) && view.is_signed(node.id)
}
