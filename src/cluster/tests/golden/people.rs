//! Sample commands that write each kind of record about people.

use quorumscale_state::people::PeopleEdit;
use quorumscale_state::people::access::AccessEdit;
use quorumscale_state::people::accounts::{AccountEdit, Challenge, MethodChange, Passkey, Totp};
use quorumscale_state::people::directory::{Directory, DirectoryEdit, LinkBy, Profile, Provision, Revision};
use quorumscale_state::people::invites::{InviteEdit, NewInvite};
use quorumscale_state::people::throttle::{Bucket, BucketKind};
use quorumscale_state::{ConsoleSession, ConsoleSessionKind, Role, SecretHash, State};
use std::time::Duration;

pub(super) fn edits(state: &State) -> Vec<PeopleEdit> {
    let (user, name) = state.users().find(|user| !user.is_disabled()).map(|user| (user.id, user.name.clone())).unwrap();
    let (text, hash, duration) = (|| String::from("sample"), SecretHash::of("sample"), Duration::from_secs(60));
    let (created, expires, kind) = (state.clock(), state.clock() + duration, ConsoleSessionKind::Member(user));
    let invite = NewInvite { id: text(), secret: text(), name, email: String::new(), role: None, resets: false };
    let session =
        ConsoleSession { id: text(), hash, kind, role: Role::Auditor, owner: text(), created, expires, issuer: None };
    let methods = vec![
        MethodChange::SetPassword(text()),
        MethodChange::SetTotp(Totp { secret: text(), last_step: u64::from(u32::MAX), recovery_codes: vec![hash] }),
        MethodChange::AddPasskey(
            Passkey { id: text(), name: text(), public_key: text(), counter: 1, created },
            Challenge { nonce: 1, expires },
        ),
    ];
    let directory = Directory { token: Some(hash), issuer: text(), link_by: LinkBy::Email, creator: Some(user) };
    let revision = || Revision { replaces: None, attributes: "{}".into(), name: text(), external_id: text() };
    let provision = |change| PeopleEdit::Directory(DirectoryEdit::Provision { token: hash, change: Box::new(change) });
    vec![
        PeopleEdit::Access(AccessEdit::Request { user, group: "group:oncall".into(), reason: text(), duration }),
        PeopleEdit::Access(AccessEdit::Approve { id: state.index() + 1, by: None }),
        PeopleEdit::Directory(DirectoryEdit::Connect("example.com".into(), directory)),
        provision(Provision::PutUser(
            revision(),
            Profile { display_name: text(), email: String::new(), is_active: true },
        )),
        provision(Provision::PutGroup(revision(), [state.index() + 4].into())),
        PeopleEdit::Invite(InviteEdit::Create { inviter: None, invites: vec![invite] }),
        PeopleEdit::Account(AccountEdit::Create { invite: text(), methods, session }.into()),
        PeopleEdit::CountAttempt(vec![Bucket::new(BucketKind::Name, [1; 32])]),
        PeopleEdit::RequireApproval(true),
    ]
}
