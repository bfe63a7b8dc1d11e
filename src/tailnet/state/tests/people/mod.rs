//! Tests of the rules for accounts, temporary access, provisioning and offboarding.

mod app_tokens;
mod confirmation;
mod from_socket;
mod guessing;
mod guest_limits;
mod histories;
mod identities;
mod imports;
mod invited;
mod last_admin;
mod leaving;
mod mail_server;
mod provisioning;
mod secrets;
mod signing_in;
mod temporary_access;
mod under_notice;
mod unknown_creators;

use super::*;
use quorumscale_state::people::access::AccessEdit;
use quorumscale_state::people::directory::{Directory, DirectoryEdit, LinkBy, Profile, Provision, Revision};
use quorumscale_state::people::invites::{InviteEdit, NewInvite};
use quorumscale_state::people::*;

const ALICE: UserId = UserId(1);
const BOB: UserId = UserId(2);
const HOUR: u64 = 60 * 60;
const YEAR: u64 = 365 * 24 * HOUR;

fn edit(world: &mut World, edit: PeopleEdit) -> Outcome {
    world.edit(Command::People(edit))
}

#[track_caller]
fn assert_refused(outcome: Outcome, reason: &str) {
    let error = outcome.unwrap_err().to_string();
    assert!(error.contains(reason), "{error}");
}

/// Creates an invitation whose ID is `name`.
fn invite(world: &mut World, inviter: Option<UserId>, name: &str) -> Outcome {
    let (id, secret, email) = (name.to_owned(), String::new(), String::new());
    let invites = vec![NewInvite { id, secret, name: name.into(), email, role: None, resets: false, is_guest: false }];
    edit(world, PeopleEdit::Invite(InviteEdit::Create { inviter, invites }))
}

fn log_in(world: &mut World, subject: &str, name: &str, email: &str) -> User {
    let login = ProviderUser {
        provider_id: format!("https://id.example.com/{subject}"),
        name: Some(name.into()),
        display_name: String::new(),
        email: Some(email.into()),
        profile_pic_url: String::new(),
        shares_name: true,
    };
    let Done::User(user) = world.ok(Command::PutProviderUser(login)) else { panic!("not a user") };
    user
}

fn set_role(world: &mut World, user: UserId, role: Role) {
    let access = UserAccess { role, ..UserAccess::default() };
    world.ok(Command::SetUserAccess { user, access, token: None, used_token: None });
}

fn set_end_date(world: &mut World, user: UserId, seconds: u64) {
    let end = Some(world.now + Duration::from_secs(seconds));
    edit(world, PeopleEdit::Access(AccessEdit::SetEndDate { user, end })).unwrap();
}

fn store_setting(world: &World, key: &str, value: &str) -> Command {
    let values = [(key.to_owned(), Some(StoredValue::Text(value.into())))].into();
    let version = world.state.settings_version();
    Command::EditSettings {
        edit: SettingsEdit { version, values, core: None, removed_nameservers: Vec::new(), omitted_admins: None },
    }
}

fn is_disabled(world: &World, user: UserId) -> bool {
    world.state.user(user).unwrap().is_disabled()
}

fn advance(world: &mut World, seconds: u64) {
    world.wait(seconds);
    world.tick();
}

fn set_back(world: &mut World, seconds: u64) {
    world.now = world.now - Duration::from_secs(seconds);
    world.feature(Command::CorrectClock { observer: ReplicaId(1) });
}

const MAIN: &str = "https://id.example.com";
const PARTNER: &str = "https://id.partner.org";

/// Returns the caller of a login or directory. The main provider lists `address` if it is in example.com.
fn with_providers(main: &str, address: &str) -> Caller {
    let provider = |issuer: &str| addresses::Provider {
        issuer: issuer.into(),
        is_primary: issuer == main,
        trusts_usernames: None,
        is_email_unverified: false,
        listed: (issuer == main && address.ends_with("@example.com")).then(|| address.into()).into_iter().collect(),
    };
    Caller { providers: vec![provider(main), provider(PARTNER)], ..Caller::default() }
}

fn log_in_as(world: &mut World, caller: Caller, provider_id: String, name: &str, email: Option<&str>) -> User {
    let (name, email, (display_name, profile_pic_url)) = (Some(name.into()), email.map(Into::into), Default::default());
    let login = ProviderUser { provider_id, name, display_name, email, profile_pic_url, shares_name: true };
    let Ok(Done::User(user)) = world.run_as(caller, Command::PutProviderUser(login)) else { panic!("not a user") };
    user
}

/// Connects a directory whose token is its domain.
fn connect(world: &mut World, domain: &str, issuer: &str) {
    let new = Directory {
        token: Some(SecretHash::of(domain)),
        issuer: issuer.into(),
        link_by: LinkBy::Email,
        creator: None,
        is_confined: false,
    };
    edit(world, PeopleEdit::Directory(DirectoryEdit::Connect(domain.into(), new))).unwrap();
}

fn provision(world: &mut World, caller: Caller, domain: &str, change: Provision) -> Outcome {
    let edit = DirectoryEdit::Provision { token: SecretHash::of(domain), change: change.into() };
    world.run_as(caller, Command::People(PeopleEdit::Directory(edit)))
}

/// What a SCIM client sends about a user.
#[derive(Clone, Copy, Default)]
struct Record<'a> {
    id: Option<u64>,
    name: &'a str,
    email: &'a str,
    external_id: &'a str,
    is_inactive: bool,
}

fn put_record(world: &mut World, caller: Caller, domain: &str, record: Record) -> Result<u64, Refused> {
    let version =
        |id| directory::users(&world.state, domain).find(|(_, it)| it.id == id).map_or(0, |(_, it)| it.version);
    let (name, external_id) = (record.name.into(), record.external_id.into());
    let revision =
        Revision { replaces: record.id.map(|id| (id, version(id))), attributes: "{}".into(), name, external_id };
    let profile = Profile { display_name: String::new(), email: record.email.into(), is_active: !record.is_inactive };
    match provision(world, caller, domain, Provision::PutUser(revision, profile))? {
        Done::Provisioned(id) => Ok(id),
        // This is the previous release's form.
        Done::Changes(ids) => Ok(ids[0].parse().unwrap()),
        other => panic!("no ID in {other:?}"),
    }
}

fn through(key: Option<ApiKeyId>) -> Caller {
    key.map(|key| Credential::ApiKey(key, Role::Admin).into()).unwrap_or_default()
}

fn api_key(world: &mut World, issuer: Option<ApiKeyId>, owner: &str) -> ApiKeyId {
    let (prefix, hash) = (world.state.index().to_string(), SecretHash::of("secret"));
    let create =
        Command::CreateApiKey { owner: owner.into(), prefix, hash, expiration: None, role: Role::Admin, user: None };
    let Done::ApiKey(key) = world.run_as(through(issuer), create).unwrap() else { panic!("not a key") };
    key.id
}

/// Returns the command that opens an admin's session, whose label is its ID.
fn start_session(world: &World, id: &str, issuer: Issuer) -> Command {
    let (kind, role, issuer) = (ConsoleSessionKind::Browser, Role::Admin, Some(issuer));
    let session = ConsoleSession { kind, role, issuer, ..histories::session(world, BOB, id) };
    Command::StartConsoleSession { session, link: None }
}

fn oauth_client(world: &mut World, issuer: ApiKeyId) -> String {
    oauth_client_as(world, through(Some(issuer)))
}

fn oauth_client_as(world: &mut World, caller: Caller) -> String {
    let (id, hash, (scopes, tags, note)) =
        (format!("k{}", world.state.index()), SecretHash::of("secret"), Default::default());
    request(world, caller, Command::CreateOauthClient { id: id.clone(), hash, scopes, tags, note }).unwrap();
    id
}

/// Runs a command that the audit log records.
fn request(world: &mut World, caller: Caller, command: Command) -> Outcome {
    let name = match &caller.credential {
        Some(Credential::ApiKey(id, _)) => format!("API key {id}"),
        _ => "operator".into(),
    };
    let origin = Some(Origin { actor: Some(Actor::Operator(name.clone())), ..Origin::new(name, "192.0.2.1") });
    let proposal = Proposal { origin, ..world.proposal(Envelope { caller, ..command.into() }) };
    world.apply(&proposal)
}

/// Returns a new token of an OAuth client, unless the client is deleted or suspended.
fn token(world: &World, client: &str) -> Option<Credential> {
    let (rotations, until) = (world.state.oauth_client(client)?.rotations, world.now + Duration::from_secs(HOUR));
    let token = access_token::Token {
        client: client.into(),
        until,
        scopes: None,
        tags: None,
        workload: None,
        tailnet: None,
        rotations,
    };
    let grant = token.grant(&world.state)?;
    Some(Credential::Token(token.into(), grant.into()))
}

fn with_token(world: &World, client: &str) -> Caller {
    token(world, client).unwrap().into()
}

fn client_works(world: &World, client: &str) -> bool {
    token(world, client).is_some()
}

fn adopt(world: &mut World, credential: &str) -> Outcome {
    let (prefix, hash) = (format!("new{}", world.state.index()), SecretHash::of("new"));
    edit(
        world,
        PeopleEdit::Adopt(suspension::Adoption {
            credential: credential.into(),
            prefix,
            hash,
            nodes: Default::default(),
        }),
    )
}

fn works(world: &World, key: ApiKeyId) -> bool {
    Credential::ApiKey(key, Role::Admin).is_valid(&world.state, world.now)
}

fn offboard(world: &mut World, user: UserId, revoke: &[&str]) -> Outcome {
    let revoke = revoke.iter().map(ToString::to_string).collect();
    edit(world, PeopleEdit::Offboard(offboarding::Offboarding { user, transfer: None, revoke }))
}

fn restore(world: &mut World, user: UserId) -> Outcome {
    world.edit(Command::Trash(quorumscale_state::trash::TrashEdit::Restore(vec![format!("user:{user}")])))
}
