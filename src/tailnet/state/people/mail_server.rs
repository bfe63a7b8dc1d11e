//! Revokes emailed links when the mail server is suspended, because a former admin may have read them there.

use super::assets::AssetId;
use super::{invites, suspension};
use crate::apply::Transaction;
use crate::sharing;
use crate::table::{Handover, Issuances, Table, Users};

pub(super) fn reconcile(txn: &mut Transaction) {
    if suspension::is_suspended(txn, &AssetId::MailServer)
        && txn.has_written(&[Users::NUMBER, Issuances::NUMBER, Handover::NUMBER])
        && !suspension::is_suspended(txn.before(), &AssetId::MailServer)
    {
        invites::revoke_where(txn, |_, invite| invite.emailed.is_some());
        sharing::close_invitations(txn, &|share| !share.terms.email.is_empty());
    }
}
