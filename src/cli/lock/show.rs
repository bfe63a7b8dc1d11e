//! Formats the state of tailnet lock. Keys and commands are never wrapped or truncated, so that they can be copied.

use crate::cli::context::Context;
use crate::cli::relative_time;
use crate::cli::table::{sanitize, wrap};
use crate::cli::terminal::Terminal;
use jiff::Timestamp;
use quorumscale_api::types::{LockConsent, LockStatus, Machine, MachineList, NodeSample, TrustedLockKey};

const INGRESS_RISK: &str = ". Signing this Funnel ingress gives a signed node to anyone who compromises its replica. If \
                            you accept that, run";

pub(super) fn status(context: &Context<'_>, status: &LockStatus, locked_out: &MachineList, now: Timestamp) -> String {
    let (program, terminal) = (context.invocation(), &*context.terminal);
    let mut sections = match (status.enabled, &status.consent) {
        (true, _) => vec![summary(status, now), trusted_keys(&status.keys)],
        (false, Some(consent)) => vec!["Tailnet lock is disabled.".into(), init_steps(consent, terminal, now)],
        (false, None) => {
            vec![format!(
                "Tailnet lock is disabled. To allow a node to enable it, run:\n  {program} lock allow-init --node NODE"
            )]
        }
    };
    sections.extend(sign_commands(&locked_out.machines, terminal));
    if locked_out.total > locked_out.machines.len() {
        let (shown, total) = (locked_out.machines.len(), locked_out.total);
        sections.push(format!(
            "Showing {shown} of {total} locked-out nodes. To list all, run:\n  {program} nodes list --status locked-out"
        ));
    }
    sections.extend(rotation_warning(status).map(|warning| paragraph(&warning, terminal)));
    sections.join("\n\n")
}

/// Lists the command that signs each node that needs it.
pub(in crate::cli) fn sign_commands(machines: &[Machine], terminal: &Terminal) -> Option<String> {
    let entry = |machine: &Machine| {
        let (node, command) = (&machine.node, sanitize(machine.sign_command.as_ref()?));
        let state = match (machine.locked_out, machine.lock_key.is_some() || node.wireguard) {
            (true, true) => "is locked out",
            (true, false) => "is locked out, and must restart Tailscale to report the key that renews its signature",
            (false, _) => "will be locked out at its next login",
        };
        let risk = if machine.funnel_ingress { INGRESS_RISK } else { "" };
        let heading = format!("{} (ID {}) {state}{risk}:", node.given_name, node.id);
        Some(format!("{}\n  {command}", paragraph(&heading, terminal)))
    };
    let entries: Vec<String> = machines.iter().filter_map(entry).collect();
    let advice = "Before you run a command on a signing node, compare its keys with \"tailscale lock status\" on the \
                  node that it signs.";
    (!entries.is_empty()).then(|| format!("{}\n\n{}", entries.join("\n"), paragraph(advice, terminal)))
}

fn summary(status: &LockStatus, now: Timestamp) -> String {
    let mut fields = Vec::new();
    if let Some(activation) = &status.activation {
        let time = relative_time::long(Some(&activation.time), now);
        fields.push(("Enabled:", format!("{time} by {}", activation.node.name)));
        fields.push(("Allowed by:", activation.allowed_by.clone()));
    }
    fields.extend([
        ("Nodes:", format!("{} signed, {} locked out", status.signed, status.locked_out)),
        ("Disablement secrets:", status.disablement_secrets.to_string()),
        ("Log entries:", status.log_entries.to_string()),
        ("Log head:", status.head.clone()),
    ]);
    let lines: Vec<_> = fields.iter().map(|(label, value)| format!("{label:21}{}", sanitize(value))).collect();
    format!("Tailnet lock is enabled.\n\n{}", lines.join("\n"))
}

fn trusted_keys(keys: &[TrustedLockKey]) -> String {
    let entry = |key: &TrustedLockKey| {
        let holder = match (&key.auth_key_id, key.holders.total) {
            (Some(id), 0) => format!("auth key {id}"),
            (None, 0) if key.for_auth_key => "an unknown or deleted auth key".into(),
            (None, 0) => "no known node".into(),
            _ => names(&key.holders),
        };
        let details = format!("Held by {holder}. Votes: {}. Signed nodes: {}.", key.votes, key.signed_nodes);
        format!("  {}\n    {}", sanitize(&key.key), sanitize(&details))
    };
    format!("Trusted keys:\n{}", keys.iter().map(entry).collect::<Vec<_>>().join("\n"))
}

fn init_steps(consent: &LockConsent, terminal: &Terminal, now: Timestamp) -> String {
    let node = consent.node.as_ref().map_or("Any node".into(), |node| format!("The node {}", node.name));
    let progress = if consent.started { " It has started, but has not finished." } else { "" };
    let text = format!(
        "{node} may enable it until {}.{progress} Every existing node will be signed, including unapproved nodes and \
         Funnel ingresses, so first delete those that you don't trust. Ingresses rejoin unless Funnel is disabled. Get \
         each signing node's key from \"tailscale lock status\" on that node. Store a secret from \
         \"openssl rand -hex 32\", get its value from \"tailscale lock disablement-kdf SECRET\", and then run:",
        relative_time::long(Some(&consent.expiration), now)
    );
    let command = "tailscale lock init --confirm --gen-disablements 2 OWN_KEY OTHER_KEY... DISABLEMENT_VALUE";
    format!("{}\n  {command}", paragraph(&text, terminal))
}

fn rotation_warning(status: &LockStatus) -> Option<String> {
    let nodes = Some(&status.without_rotation_key).filter(|sample| sample.total > 0).map(names)?;
    Some(if status.enabled {
        format!(
            "These nodes were signed without their lock key, and will be locked out at their next login: {nodes}. \
             Restart Tailscale on each, and sign it again with the command from \"nodes get\". If you ran \
             \"tailscale lock sign\" with one argument, a compromised server can reuse that signature until you \
             remove the key that made it."
        )
    } else {
        format!(
            "These nodes have not reported a lock key: {nodes}. Restart Tailscale on them before you enable the lock, \
             or they will be locked out at their next login."
        )
    })
}

fn names(sample: &NodeSample) -> String {
    let names = sample.nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ");
    match sample.total.saturating_sub(sample.nodes.len()) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}

fn paragraph(text: &str, terminal: &Terminal) -> String {
    wrap(text, terminal.columns.unwrap_or(usize::MAX)).join("\n")
}
