//! Sample commands that write each kind of record about people.

use quorumscale_state::people::PeopleEdit;
use quorumscale_state::people::access::AccessEdit;
use quorumscale_state::people::accounts::{AccountEdit, Challenge, MethodChange, Passkey, Totp};
use quorumscale_state::people::addresses::Provider;
use quorumscale_state::people::directory::{Directory, DirectoryEdit, LinkBy, Profile, Provision, Revision};
use quorumscale_state::people::invites::{InviteEdit, NewInvite};
use quorumscale_state::people::moving::ProviderMove;
use quorumscale_state::people::throttle::{Bucket, BucketKind};
use quorumscale_state::*;
use std::time::Duration;

pub(super) fn edits(state: &State) -> Vec<PeopleEdit> {
    let (user, name) = state.users().find(|user| !user.is_disabled()).map(|user| (user.id, user.name.clone())).unwrap();
    let (text, hash, duration) = (|| String::from("sample"), SecretHash::of("sample"), Duration::from_secs(60));
    let (created, expires, kind) = (state.clock(), state.clock() + duration, ConsoleSessionKind::Member(user));
    let invite = NewInvite {
        id: text(),
        secret: text(),
        name,
        email: String::new(),
        role: None,
        resets: false,
        is_guest: false,
    };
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
    let directory = Directory {
        token: Some(hash),
        issuer: text(),
        link_by: LinkBy::Email,
        creator: Some(user),
        is_confined: false,
    };
    let revision = || Revision { replaces: None, attributes: "{}".into(), name: text(), external_id: text() };
    let provision = |change| PeopleEdit::Directory(DirectoryEdit::Provision { token: hash, change: Box::new(change) });
    vec![
        PeopleEdit::Access(AccessEdit::Request { user, group: "group:oncall".into(), reason: text(), duration }),
        PeopleEdit::Access(AccessEdit::Approve { id: state.index() + 1, by: None }),
        PeopleEdit::Access(AccessEdit::Grant { user, group: "group:support".into(), duration, by: None }),
        PeopleEdit::Directory(DirectoryEdit::Connect("example.com".into(), directory)),
        provision(Provision::PutUser(
            revision(),
            Profile { display_name: text(), email: String::new(), is_active: true },
        )),
        provision(Provision::PutGroup(revision(), [state.index() + 5].into())),
        PeopleEdit::Invite(InviteEdit::Create { inviter: None, invites: vec![invite] }),
        PeopleEdit::Account(AccountEdit::Create { invite: text(), methods, session }.into()),
        PeopleEdit::CountAttempt(vec![Bucket::new(BucketKind::Name, [1; 32])]),
        PeopleEdit::RequireApproval(true),
    ]
}

/// Returns a login, a move to another provider, a rename, and the life of a key that `issuer` creates.
pub(super) fn identities(state: &State, issuer: (ApiKeyId, Role)) -> Vec<Envelope> {
    let (from, to) = ("https://old.example.org".to_owned(), "https://new.example.org".to_owned());
    let (address, user) = ("moved@example.org".to_owned(), state.users().find(|user| !user.is_disabled()).unwrap().id);
    let provider = Provider {
        issuer: from.clone(),
        is_primary: true,
        trusts_usernames: None,
        is_email_unverified: false,
        listed: [address.clone()].into(),
    };
    let login = ProviderUser {
        provider_id: format!("{from}/1"),
        name: None,
        display_name: String::new(),
        email: Some(address),
        profile_pic_url: String::new(),
        shares_name: true,
    };
    let (prefix, hash) = ("issued-by-it".into(), SecretHash::of("sample"));
    let key = Command::CreateApiKey {
        prefix,
        hash,
        expiration: None,
        role: Role::Auditor,
        owner: "renamed".into(),
        user: None,
    };
    let edit = |edit| Command::People(edit).into();
    let mut next = state.clone();
    let proposal = Proposal::after(state, state.clock(), key.clone());
    let Ok(Done::ApiKey(created)) = next.apply(state.index() + 1, &proposal).outcome else { panic!("not a key") };
    vec![
        Envelope {
            caller: Caller { providers: vec![provider], ..Caller::default() },
            ..Command::PutProviderUser(login).into()
        },
        edit(PeopleEdit::MoveProvider(ProviderMove { from, to, same_subjects: false })),
        edit(PeopleEdit::Rename { user, name: "renamed".into(), author: "admin".into() }),
        Envelope { caller: Credential::ApiKey(issuer.0, issuer.1).into(), ..key.into() },
        edit(PeopleEdit::Adopt(quorumscale_state::people::suspension::Adoption {
            credential: format!("api-key:{}", created.id),
            prefix: "ad0b7ed00001".into(),
            hash: quorumscale_state::SecretHash::of("adopted"),
            nodes: Default::default(),
        })),
        edit(PeopleEdit::RevokeChain(created.id)),
    ]
}
