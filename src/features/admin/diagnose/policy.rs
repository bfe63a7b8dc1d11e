//! Checks the policy. Members learn the decision, but nothing about the rules.

use super::context::Context;
use super::destination::{Destination, Way};
use super::question::{Question, Traffic};
use super::types::{Finding, FindingCode, FindingStatus, Stage};
use quorumscale_policy::explain::{AccessVerdict, ExplainError, NearMiss, Place};
use quorumscale_policy::{Budget, Connection, Receiver};
use quorumscale_state::{Node, Owner, policy_names};

pub fn check(context: &Context, question: &Question, destination: &Destination, budget: &Budget) -> Vec<Finding> {
    let receiver = match &destination.way {
        Way::Node(node) if node.id == context.source.id => return Vec::new(),
        Way::Node(node) => Receiver::Node(node),
        Way::Router { router, route, .. } => Receiver::Router(router, *route),
        Way::Service { service, .. } => Receiver::Service(&service.name),
        Way::Nowhere(_) => return Vec::new(),
    };
    let unknown = |error: ExplainError| {
        let reason = if context.member.is_some() { "ask an admin".into() } else { error.to_string() };
        Stage::Policy.unknown(format!("Could not check the policy: {reason}."))
    };
    let packets = packets(context, &question.traffic, destination, receiver, budget).unwrap_or_else(unknown);
    let session = match (&question.traffic, &destination.way) {
        (Traffic::Ssh(user), Way::Node(node))
            if packets.status == FindingStatus::Passed
                && context.has_access(&context.source)
                && context.has_access(node) =>
        {
            ssh(context, user, node, budget).unwrap_or_else(|error| Some(unknown(error)))
        }
        _ => None,
    };
    let is_denied = |it: &Finding| it.status == FindingStatus::Failed;
    let findings = [Some(packets), session].into_iter().flatten();
    findings.map(|it| if is_denied(&it) { blame_namesake(context, destination, it) } else { it }).collect()
}

/// Points out that one end has a name whose rules belong to another user or service.
fn blame_namesake(context: &Context, destination: &Destination, finding: Finding) -> Finding {
    let is_end = |it: &policy_names::Namesake| match (&destination.way, it.user.map(Owner::User)) {
        (_, Some(owner)) if context.source.owner == owner => true,
        (Way::Node(node), Some(owner)) => node.owner == owner,
        (Way::Service { service, .. }, None) => service.name.as_str() == it.name,
        _ => false,
    };
    match policy_names::namesakes(context.view).into_iter().find(is_end).filter(|_| context.member.is_none()) {
        Some(it) => finding.with_fix(format!("Check the names: {}.", quorumscale_policy::namesake_warning(&it))),
        None => finding,
    }
}

fn packets(
    context: &Context,
    traffic: &Traffic,
    destination: &Destination,
    receiver: Receiver,
    budget: &Budget,
) -> Result<Finding, ExplainError> {
    let (protocol, port) = traffic.packets();
    let connection = Connection { source: &context.source, receiver, address: destination.address, protocol, port };
    let explanation = connection.explain(context.view, context.policy, budget)?;
    let ports = traffic.port().unwrap_or_else(|| "traffic".into());
    let subject = format!("{ports} from {} to {}", context.source.given_name, destination.name);
    Ok(match explanation.verdict {
        AccessVerdict::Allowed => {
            let rule = explanation.rules.first().map(|found| &found.rule);
            Stage::Policy.passed(format!("{} allows {subject}.", rule_name(context, rule)))
        }
        AccessVerdict::Denied | AccessVerdict::Partly => {
            denied(context, FindingCode::PolicyDenied, &subject, explanation.near_misses.first())
        }
    })
}

fn ssh(context: &Context, user: &str, node: &Node, budget: &Budget) -> Result<Option<Finding>, ExplainError> {
    let explanation = Connection::explain_ssh(context.view, context.policy, &context.source, user, node, budget)?;
    let subject = format!("logging in to {} as {user}", node.given_name);
    Ok(explanation.pairs.first().map(|pair| {
        let allows = format!("{} allows {subject}", rule_name(context, pair.rule.as_ref()));
        match pair.action.as_str() {
            "accept" => Stage::Policy.passed(format!("{allows}.")),
            "check" => Stage::Policy.warning(FindingCode::SshCheck, format!("{allows}, after a check in the browser.")),
            _ => {
                let finding = denied(context, FindingCode::SshDenied, &subject, explanation.near_misses.first());
                let login = quorumscale_util::shell::word(format_args!("{user}@{}", node.given_name));
                let command = format!("policy explain ssh {} {login}", context.source.given_name);
                match explanation.near_misses.is_empty() {
                    // The reason can also be a missing recorder.
                    true => finding.with_fix(context.admin_fix("review the SSH rules", &command)),
                    false => finding,
                }
            }
        }
    }))
}

fn rule_name(context: &Context, rule: Option<&Place>) -> String {
    match rule.filter(|_| context.member.is_none()) {
        Some(rule) => format!("{} (line {})", rule.name, rule.line),
        None => "The policy".into(),
    }
}

fn denied(context: &Context, code: FindingCode, subject: &str, closest: Option<&NearMiss>) -> Finding {
    let text = format!("The policy does not allow {subject}.");
    let Some(NearMiss { rule, why, is_posture_unmet }) = closest.filter(|_| context.member.is_none()) else {
        let fix = if context.member.is_some() { "Ask an admin for access." } else { "Add a rule to the policy." };
        return Stage::Policy.failed(code, text).with_fix(fix);
    };
    let text = format!("{text} The closest rule is {}: {why}.", rule_name(context, Some(rule)));
    match is_posture_unmet {
        true => Stage::Policy
            .failed(FindingCode::PostureNotMet, text)
            .with_fix(format!("Make {} meet the posture, or change the rule.", context.source.given_name))
            .at(&context.source),
        false => Stage::Policy.failed(code, text).with_fix(format!(
            "If {} should have this access, add a rule for it, or add its user to a group that has one.",
            context.source.given_name
        )),
    }
}
