//! Stores an [`Envelope`] in the form that every release reads: its tailnet and caller are wrappers around the command,
//! and are left out when they have their default values.

use crate::revision::Seen;
use crate::{AuditValues, Caller, Command, Credential, Envelope, OperatorAccess, Proposal, TailnetId, people, table};
use serde::de::value::{EnumAccessDeserializer, StrDeserializer};
use serde::de::{DeserializeSeed, EnumAccess, Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use strum::VariantNames;

/// A command's stored form, which also determines how it is audited.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// Stored without a wrapper. Its audit entry is derived from the command, in `audit/event.rs`.
    Bare,
    /// Stored in [`Wrapper::Edit`]. Its module returns the audit entry. New commands have this form.
    Edit,
    /// Stored without a wrapper. It has no caller, audit entry or idempotency key, and no rules follow its writes.
    Observation,
}

impl Command {
    /// Returns true for the commands that record a replica's observations.
    pub fn is_observation(&self) -> bool {
        self.form() == Form::Observation
    }

    /// Returns true for the commands whose caller is stored only if they are audited.
    pub fn is_bare(&self) -> bool {
        self.form() == Form::Bare
    }

    pub(crate) fn form(&self) -> Form {
        use Command::*;
        match self {
            Bootstrap { .. }
            | WrapDataKey { .. }
            | ReplicaUp(_)
            | ReplicaRemoved(_)
            | AssignReplicaId(_)
            | CreateUser { .. }
            | RenameUser { .. }
            | DeleteUser { .. }
            | DeleteUserWithNodes { .. }
            | PutProviderUser(_)
            | SetUserAccess { .. }
            | SetUserDisabled { .. }
            | CreatePreAuthKey { .. }
            | ExpirePreAuthKey { .. }
            | RevokePreAuthKey { .. }
            | DeletePreAuthKey { .. }
            | CreateApiKey { .. }
            | ExpireApiKey { .. }
            | DeleteApiKey { .. }
            | StartConsoleSession { .. }
            | EndConsoleSession { .. }
            | CreateOauthClient { .. }
            | DeleteOauthClient { .. }
            | UpdateOauthClient { .. }
            | EditFederatedIdentity { .. }
            | PutIdTokenKey { .. }
            | UseApiKeys(_)
            | Note(_)
            | RegisterWithKey { .. }
            | StartLogin(_)
            | StartBoundedLogin { .. }
            | ApproveLogin { .. }
            | DecideLogin { .. }
            | Logout { .. }
            | ShortenExpiry { .. }
            | SetNodeExpiry { .. }
            | EnableNodeExpiry { .. }
            | ResetNodeName { .. }
            | SetNodeApproval { .. }
            | RejectNode { .. }
            | SetNodeOwner { .. }
            | RenameNode { .. }
            | SetTags { .. }
            | EditPostureAttributes { .. }
            | RecordClientUpdate { .. }
            | SetApprovedRoutes { .. }
            | DecideRoutes { .. }
            | ApproveRoutes { .. }
            | PutWireguardPeers { .. }
            | DeleteNode { .. }
            | SetNodeAddresses { .. }
            | ReserveAddresses { .. }
            | ReleaseAddresses { .. }
            | BackfillIps { .. }
            | PutPolicy { .. }
            | StartSshCheck(_)
            | DecideSshCheck { .. }
            | Report(_)
            | CloseSessionsOf { .. }
            | SetStanding { .. }
            | Probed(_)
            | Import { .. }
            | AdoptKey { .. }
            | AdvanceCertificate { .. }
            | AdvanceInvitation { .. }
            | PutAcmeChallenge { .. }
            | EditDns { .. }
            | EditLock { .. }
            | EditServices { .. }
            | EditSettings { .. }
            | ReportFileSettings { .. }
            | EditFunnel { .. }
            | EditClientAccess { .. }
            | EditLogStream { .. }
            | EditWebhooks { .. }
            | RecordEvents { .. }
            | Tick => Form::Bare,
            CorrectClock { .. }
            | SetWithdrawal { .. }
            | ReportConditions { .. }
            | FlagDuplicate { .. }
            | RecordLoginUrl { .. }
            | PermitTakeover { .. }
            | ReportProviders(_)
            | RecordPublicAddresses(_)
            | MoveLogin { .. } => Form::Observation,
            _ => Form::Edit,
        }
    }
}

#[derive(Serialize, Deserialize, VariantNames)]
enum Wrapper<Inner, Edit> {
    InTailnet { tailnet: TailnetId, operator: Option<OperatorAccess>, command: Hosted<Inner> },
    AsCaller { credential: Credential, command: Inner },
    WithOwnedTags { policy_version: u64, command: Inner },
    WithProviders { providers: Vec<people::addresses::Provider>, command: Inner },
    WithValues { values: AuditValues, command: Inner },
    IfUnchanged { seen: Seen, command: Inner },
    ForEntry { entry: crate::managed::Entry, command: Inner },
    Edit { credential: Option<Credential>, edit: Edit },
}

#[derive(Serialize, Deserialize)]
enum Hosted<Inner> {
    /// A [`Command`] without a wrapper.
    Core(Inner),
    Feature(Inner),
}

/// An envelope without its tailnet.
#[derive(Serialize)]
#[serde(untagged)]
enum Local<'a> {
    Core(&'a Command),
    Observation(&'a Command),
    Wrapped(Wrapper<&'a Command, &'a Command>),
    Nested(Box<Wrapper<Self, ()>>),
}

impl Serialize for Envelope {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Caller { credential, operator, owns_tags_at, providers, values, seen, entry } = self.caller.clone();
        let command = &self.command;
        let local = match (command.form(), credential, owns_tags_at) {
            (Form::Bare, None, None) => Local::Core(command),
            (Form::Bare, Some(credential), _) => Local::Wrapped(Wrapper::AsCaller { credential, command }),
            (Form::Bare, None, Some(policy_version)) => {
                Local::Wrapped(Wrapper::WithOwnedTags { policy_version, command })
            }
            (Form::Edit, credential, _) => Local::Wrapped(Wrapper::Edit { credential, edit: command }),
            (Form::Observation, ..) => Local::Observation(command),
        };
        let local = match providers.is_empty() {
            true => local,
            false => Local::Nested(Wrapper::WithProviders { providers, command: local }.into()),
        };
        let local = match values.0.is_empty() {
            true => local,
            false => Local::Nested(Wrapper::WithValues { values, command: local }.into()),
        };
        let local = match seen {
            None => local,
            Some(seen) => Local::Nested(Wrapper::IfUnchanged { seen, command: local }.into()),
        };
        let local = match entry {
            None => local,
            Some(entry) => Local::Nested(Wrapper::ForEntry { entry, command: local }.into()),
        };
        let command = match local {
            _ if self.tailnet.is_default() => return local.serialize(serializer),
            Local::Core(_) => Hosted::Core(local),
            Local::Observation(_) | Local::Wrapped(_) | Local::Nested(_) => Hosted::Feature(local),
        };
        Wrapper::<_, ()>::InTailnet { tailnet: self.tailnet, operator, command }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Envelope {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_enum("Envelope", &[], ByName)
    }
}

/// Distinguishes a wrapper from a command by the name of its variant.
struct ByName;

impl<'de> Visitor<'de> for ByName {
    type Value = Envelope;

    fn expecting(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        f.write_str("a command")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<Envelope, A::Error> {
        let (name, content) = data.variant::<String>()?;
        let variant = EnumAccessDeserializer::new(Variant(&name, content));

        if !Wrapper::<(), ()>::VARIANTS.contains(&&*name) {
            return Command::deserialize(variant).map(Into::into);
        }
        Ok(match Wrapper::<Envelope, Command>::deserialize(variant)? {
            Wrapper::InTailnet { tailnet, operator, command: Hosted::Core(inner) | Hosted::Feature(inner) } => {
                if tailnet.is_default() || !inner.tailnet.is_default() {
                    return Err(Error::custom("a command must name exactly one hosted tailnet"));
                }
                Envelope { tailnet, caller: Caller { operator, ..inner.caller }, ..inner }
            }
            Wrapper::AsCaller { credential, command } => Envelope { caller: credential.into(), ..command },
            Wrapper::WithOwnedTags { policy_version, command } => {
                Envelope { caller: Caller { owns_tags_at: Some(policy_version), ..command.caller }, ..command }
            }
            Wrapper::WithProviders { providers, command } => {
                Envelope { caller: Caller { providers, ..command.caller }, ..command }
            }
            Wrapper::WithValues { values, command } => {
                Envelope { caller: Caller { values, ..command.caller }, ..command }
            }
            Wrapper::IfUnchanged { seen, command } => {
                Envelope { caller: Caller { seen: Some(seen), ..command.caller }, ..command }
            }
            Wrapper::ForEntry { entry, command } => {
                Envelope { caller: Caller { entry: Some(entry), ..command.caller }, ..command }
            }
            Wrapper::Edit { credential, edit } => {
                Envelope { caller: Caller { credential, ..Caller::default() }, ..edit.into() }
            }
        })
    }
}

/// A variant whose name has already been read.
struct Variant<'a, Content>(&'a str, Content);

impl<'de, Content: serde::de::VariantAccess<'de>> EnumAccess<'de> for Variant<'_, Content> {
    type Error = Content::Error;
    type Variant = Content;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Content), Self::Error> {
        Ok((seed.deserialize(StrDeserializer::<Self::Error>::new(self.0))?, self.1))
    }
}

// These are not generic, so other crates don't compile the encoding again.
impl Proposal {
    pub fn decode(json: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(json)
    }

    pub fn encode(&self) -> Vec<u8> {
        table::stored_value(self)
    }
}
