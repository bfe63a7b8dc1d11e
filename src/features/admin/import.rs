//! Imports the complete state of another server.

use crate::error::{ErrorKind, OperationError, unexpected};
use crate::formats;
use crate::{Options, PolicyMode};
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::{Cluster, Unavailable, WriteError};
use quorumscale_policy::Policy;
use quorumscale_state::{Command, Done, Import, Origin, Proposal, Settings, State as View, Time};
use quorumscale_tailcfg::MachineKey;
use quorumscale_util::sensitive::Sensitive;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt::Debug;
use std::time::{Duration, Instant};

/// The maximum size of a compressed import request, in bytes: about 20,000 nodes with one key each. An import is a
/// single log entry, and the size limit for log entries is slightly higher.
pub const MAX_IMPORT: usize = 30 << 20;

/// How long to retry an import whose outcome is unknown.
pub const TIMEOUT: Duration = Duration::from_secs(120);

/// The prefix of the note that explains why the policy was skipped.
pub const POLICY_STAYS: &str = "the policy is not imported";

const ACTION: &str = "importing";

/// Validates an import, and applies it unless it is a dry run or has already been applied.
pub async fn apply(
    options: &Options,
    ctx: WriteContext,
    request: ImportRequest,
) -> Result<ImportAnswer, OperationError> {
    let content = request.content.open().map_err(|error| OperationError::conflict(ACTION).because(error))?;
    let view = options.cluster.linearizable().await?;
    let command =
        command(&options.cluster, options.policy_mode == PolicyMode::Database, &request, &content, ctx.author())?;
    let after = dry_run_result(&view, &command)?;
    let mut response = ImportAnswer { applied: false, repeated: view.imported().is_some(), notes: Vec::new() };
    if !response.repeated {
        response.notes = match view.tailnet() {
            None => settings(&view, &content.settings),
            Some(_) => hosted_notes(options, &view, &content),
        };
        check_policy(options, &content, &after, &mut response.notes)?;
    }
    if request.dry_run || response.repeated {
        return Ok(response);
    }
    // Each is as large as the state that the write builds.
    drop((content, after));
    response.notes.extend(write(&options.cluster, ctx, command).await?);
    response.applied = true;
    Ok(response)
}

/// Validates and applies an import before the server accepts requests, and returns its notes. It includes the policy even
/// in file mode, so that the nodes never exist without one.
pub async fn at_startup(cluster: &Cluster, request: ImportRequest) -> Result<Vec<String>, OperationError> {
    const AUTHOR: &str = "import_on_start";
    let content = request.content.open().map_err(|error| OperationError::conflict(ACTION).because(error))?;
    let command = command(cluster, true, &request, &content, AUTHOR.into())?;
    let (after, mut notes) = (dry_run_result(&cluster.view(), &command)?, Vec::new());
    content.policy.iter().try_for_each(|text| validate_policy(text, &after, &mut notes))?;
    drop((content, after));
    notes.extend(write(cluster, Origin::new(AUTHOR, "the server").into(), command).await?);
    Ok(notes)
}

/// Writes the import, retrying while the outcome is unknown. A large import can be slow to replicate, and applying it
/// twice is harmless.
async fn write(cluster: &Cluster, ctx: WriteContext, command: Command) -> Result<Vec<String>, OperationError> {
    let started = Instant::now();
    loop {
        match cluster.submit(ctx.clone(), command.clone()).await {
            Ok(Done::Changes(changes)) => return Ok(changes),
            Ok(Done::Nothing) => return Ok(Vec::new()),
            Ok(other) => return Err(unexpected(ACTION, &other)),
            Err(WriteError::Unavailable(Unavailable::Timeout(_))) if started.elapsed() < TIMEOUT => {}
            Err(error) => return Err(OperationError::write(ACTION, error)),
        }
    }
}

fn command(
    cluster: &Cluster,
    with_policy: bool,
    request: &ImportRequest,
    content: &Import,
    author: String,
) -> Result<Command, OperationError> {
    let noise = &request.noise_private_key.0;
    if MachineKey(noise.public()) != content.noise_public {
        return Err(OperationError::conflict(ACTION).because("noisePrivateKey does not match noise_public"));
    }
    if let Some(text) = content.policy.as_ref().filter(|_| with_policy) {
        quorumscale_state::policy_names::check_count(text)
            .map_err(|error| OperationError::conflict(ACTION).because(error))?;
    }
    // Only the default tailnet can take over the server's key.
    let sealed = if cluster.tailnet().is_default() { seal(cluster, request)? } else { String::new() };
    Ok(Command::Import { content: request.content.clone(), sealed, with_policy, author })
}

fn seal(cluster: &Cluster, request: &ImportRequest) -> Result<String, OperationError> {
    cluster.seal_noise_key(&request.noise_private_key.0).ok_or_else(|| {
        OperationError::new(ErrorKind::Unavailable, "this cluster is not set up yet: try again in a moment")
    })
}

/// Returns the state that the import would produce, without changing the cluster.
pub(crate) fn dry_run_result(view: &View, command: &Command) -> Result<View, OperationError> {
    let mut after = view.clone();
    let proposal = Proposal::after(view, Time::cluster_now(), command.clone());
    let outcome = after.apply(view.index() + 1, &proposal).outcome;
    outcome.map_err(|refused| OperationError::refused(ACTION, &refused))?;
    Ok(after)
}

/// Validates the policy against the imported state, because an invalid policy could lock users out.
fn check_policy(
    options: &Options,
    content: &Import,
    after: &View,
    notes: &mut Vec<String>,
) -> Result<(), OperationError> {
    let Some(text) = &content.policy else { return Ok(()) };
    if options.policy_mode == PolicyMode::File {
        if after.policy().is_none() {
            return Err(OperationError::conflict(ACTION).because(
                "policy.mode is \"file\" on this replica but no policy is loaded, so all traffic would be allowed: \
                 set policy.path to the policy file (\"cluster status\" reports any errors in it), or import with \
                 --without-policy",
            ));
        }
        notes.push(format!("{POLICY_STAYS}: policy.mode is \"file\" on this replica, so its policy file stays active"));
        return Ok(());
    }
    validate_policy(text, after, notes)
}

fn validate_policy(text: &str, after: &View, notes: &mut Vec<String>) -> Result<(), OperationError> {
    let policy = Policy::check(text, after);
    let policy = policy.map_err(|error| OperationError::conflict("the imported policy is invalid").because(error))?;
    notes.extend(policy.warnings().iter().map(|warning| format!("policy: {warning}")));
    Ok(())
}

/// Describes how an import into a hosted tailnet differs from the source.
fn hosted_notes(options: &Options, view: &View, content: &Import) -> Vec<String> {
    let has_same_key = options.cluster.noise_key().is_some_and(|key| MachineKey(key.public()) == content.noise_public);
    let login = format!(
        "every client must log in again, because a cluster has only one server key: run \"tailscale login \
         --login-server {}\" on each. A machine keeps its name and addresses if the same user logs in",
        view.login_server(&options.server_url.get())
    );
    let names = format!("nodes and users get new IDs, and the nodes' names end in {}", view.base_domain());
    [names].into_iter().chain((!has_same_key).then_some(login)).collect()
}

/// Describes the settings that the import changes.
fn settings(view: &View, new: &Settings) -> Vec<String> {
    fn show(value: &impl Debug) -> String {
        format!("{value:?}").trim_start_matches("Some(").trim_end_matches(')').to_owned()
    }
    /// Formats a duration as in configuration files, such as `4320h` or `0s`.
    fn show_duration(value: Duration) -> String {
        jiff::SignedDuration::try_from(value).map_or_else(|_| show(&value), |value| format!("{value:#}"))
    }
    let Some(old) = view.settings() else { return Vec::new() };
    // Headscale's default differs from ours, and there is nothing to remove from a file that doesn't set the key.
    let old_expiry = if old.node_expiry == Settings::DEFAULT_NODE_EXPIRY { new.node_expiry } else { old.node_expiry };
    let pairs = [
        ("prefixes.v4", show(&old.prefix_v4), show(&new.prefix_v4)),
        ("prefixes.v6", show(&old.prefix_v6), show(&new.prefix_v6)),
        ("prefixes.allocation", show(&old.allocation), show(&new.allocation)),
        ("dns.base_domain", show(&old.base_domain), show(&new.base_domain)),
        ("node.expiry", show_duration(old_expiry), show_duration(new.node_expiry)),
        (
            "node.ephemeral.inactivity_timeout",
            show_duration(old.ephemeral_timeout),
            show_duration(new.ephemeral_timeout),
        ),
    ];
    let changed = pairs.into_iter().filter(|(_, old, new)| old != new);
    changed
        .map(|(key, old, new)| {
            format!(
                "{key} changes from {old} to {new}: remove it from the replicas' configuration files, or set it to \
                 the new value"
            )
        })
        .collect()
}

/// The body of `POST /import`. The content uses an internal format that may change between releases.
#[derive(Clone, Debug, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ImportRequest {
    /// Validates the import without applying it.
    #[serde(default)]
    pub dry_run: bool,
    /// The server's Noise key, as `privkey:` and hex digits.
    #[schemars(with = "formats::PrivateKey")]
    pub noise_private_key: PrivateKeyText,
    /// All records as JSON, compressed with zstd and encoded in base64.
    #[schemars(with = "String", length(max = MAX_IMPORT))]
    pub content: quorumscale_state::PackedImport,
}

/// The response to an [`ImportRequest`].
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ImportAnswer {
    /// Whether this request applied the import.
    pub applied: bool,
    /// Whether the same content was already imported, in which case nothing changed.
    pub repeated: bool,
    /// Notes for the operator, one sentence each.
    pub notes: Vec<String>,
}

/// A private key that serializes in plain text. `Debug` redacts it.
#[derive(Clone, Debug)]
pub struct PrivateKeyText(pub quorumscale_tailcfg::PrivateKey);

impl Serialize for PrivateKeyText {
    fn serialize<S: serde::Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(&Sensitive::new(self.0.reveal()))
    }
}

impl<'de> Deserialize<'de> for PrivateKeyText {
    fn deserialize<D: serde::Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        let text = Sensitive::new(String::deserialize(d)?);
        text.parse().map(Self).map_err(serde::de::Error::custom)
    }
}
