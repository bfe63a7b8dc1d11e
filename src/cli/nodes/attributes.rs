//! The `nodes attributes` commands.

use super::lookup::NodeSelector;
use crate::cli::client::Client;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::go_format;
use crate::cli::table::{Cell, Color, Table};
use clap::{Args, Subcommand};
use http::StatusCode;
use jiff::Timestamp;
use quorumscale_api::route::{Route, V1};
use quorumscale_api::types::{NodeAttribute, NodeAttributes};
use quorumscale_config::duration;
use quorumscale_state::{PostureName, Time};
use serde_json::{Value, json};

#[derive(Debug, Args)]
pub(super) struct Group {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List a node's posture attributes
    #[command(visible_alias = "ls")]
    List(NodeSelector),
    /// Set a custom posture attribute, replacing its value, expiry and comment
    Set(Set),
    /// Delete a custom posture attribute
    #[command(visible_alias = "del")]
    Delete {
        #[arg(value_name = "NAME")]
        name: String,
        #[command(flatten)]
        selector: NodeSelector,
    },
}

#[derive(Debug, Args)]
struct Set {
    #[arg(value_name = "NAME")]
    name: String,
    #[arg(value_name = "VALUE", allow_negative_numbers = true)]
    value: String,
    #[command(flatten)]
    selector: NodeSelector,
    /// Delete the attribute after a duration, such as 8h or 30d, or at an RFC 3339 time (default: never)
    #[arg(short, long, value_name = "string")]
    expiry: Option<String>,
    /// Reason for the change, which is also added to the audit log
    #[arg(long, value_name = "string", default_value = "")]
    comment: String,
    /// Store the value as a string, even if it is true, false or an integer
    #[arg(long)]
    string: bool,
}

pub(super) async fn run(context: &mut Context<'_>, group: Group) -> Result<(), Error> {
    // Headscale has no such commands, and its format would omit the values false and 0.
    context.older_json = false;
    match group.command {
        Command::List(selector) => {
            let attributes = list(&context.client()?, selector.id(context).await?).await?;
            context.show(table(&attributes).render(context.terminal.style()), &attributes)
        }
        Command::Set(args) => set(context, &args).await,
        Command::Delete { name, selector } => {
            let route = route(context, V1::deleteNodeAttribute, &selector, &name).await?;
            let response: Value = context.client()?.call("deleting attribute", route).await?;
            context.show(format!("Attribute {name} deleted"), &response)
        }
    }
}

/// Returns a node's custom attributes for `nodes get`. A caller that can view a node may lack the permission to view
/// its attributes.
pub(super) async fn custom(client: &Client, id: u64) -> Result<Vec<NodeAttribute>, Error> {
    match list(client, id).await {
        Ok(all) => Ok(all.into_iter().filter(|attribute| attribute.name.starts_with(PostureName::PREFIX)).collect()),
        Err(Error::Api(response)) if response.status == StatusCode::FORBIDDEN => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// Describes an attribute on one line.
pub(super) fn line(attribute: &NodeAttribute) -> String {
    format!("Attribute {}", assignment(attribute))
}

/// Returns an attribute's name, value and expiry.
pub(super) fn assignment(attribute: &NodeAttribute) -> String {
    let NodeAttribute { name, value, expiry, ignored, .. } = attribute;
    let until = expiry.as_ref().map(|expiry| format!(" until {}", go_format::table_time(expiry))).unwrap_or_default();
    format!("{name} = {value}{until}{}", if *ignored { " (ignored by the policy)" } else { "" })
}

async fn list(client: &Client, id: u64) -> Result<Vec<NodeAttribute>, Error> {
    let response: NodeAttributes = client.call("listing attributes", V1::listNodeAttributes.at([&id])).await?;
    Ok(response.attributes)
}

async fn set(context: &mut Context<'_>, args: &Set) -> Result<(), Error> {
    let value = if args.string { json!(args.value) } else { typed(&args.value) };
    let expiry = args.expiry.as_deref().map(expiry).transpose()?;
    let body = json!({ "value": value, "expiry": expiry.map(|time| time.to_string()), "comment": args.comment });
    let route = route(context, V1::setNodeAttribute, &args.selector, &args.name).await?;
    let response: NodeAttributes = context.client()?.send("setting attribute", route, &body).await?;
    let stored = response.attributes.into_iter().find(|attribute| attribute.name == args.name);
    let stored = stored.ok_or_else(|| Error::message(format!("{} was set, but has already expired", args.name)))?;
    if !args.string && stored.value.is_string() && args.value.parse::<f64>().is_ok_and(f64::is_finite) {
        context.warn(&format!(
            "{} is stored as a string, because only plain integers are numbers; --string hides this warning",
            args.value
        ));
    }
    context.show(line(&stored), &stored)
}

async fn route(
    context: &Context<'_>,
    operation: Route<2>,
    selector: &NodeSelector,
    name: &str,
) -> Result<Route, Error> {
    let name = name.parse::<PostureName>().map_err(|error| Error::message(error.to_string()))?;
    Ok(operation.at([&selector.id(context).await?, &name.as_str()]))
}

/// Infers the type of a value. Text such as `007` or `1.10` stays a string, because a number would lose digits.
fn typed(text: &str) -> Value {
    let integer = text.parse::<i64>().ok().filter(|number| number.to_string() == text);
    text.parse::<bool>().ok().map(Value::from).or(integer.map(Value::from)).unwrap_or_else(|| text.into())
}

fn expiry(text: &str) -> Result<Timestamp, Error> {
    let after = duration::any(text).ok().map(|lifetime| (Time::now() + lifetime).to_jiff());
    after.or_else(|| go_format::time(text).ok()).ok_or_else(|| {
        Error::message(format!(
            "invalid --expiry {text:?}: expected a duration such as 8h, or a time such as 2027-01-02T03:04:05Z"
        ))
    })
}

fn table(attributes: &[NodeAttribute]) -> Table {
    let mut table = Table::new(&["Name", "Value", "Expiration", "Set by", "Comment"]);
    for attribute in attributes {
        table.row(vec![
            attribute.name.as_str().into(),
            attribute.value.to_string().into(),
            attribute.expiry.as_deref().map(go_format::table_time).unwrap_or_default().into(),
            match attribute {
                NodeAttribute { ignored: true, .. } => Cell::colored("node (ignored)", Color::Yellow),
                NodeAttribute { set_by_node: true, .. } => "node".into(),
                _ => "admin".into(),
            },
            attribute.comment.as_str().into(),
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_type_is_inferred() {
        let values = ["true", "-5", "007", "1.10", "True", ""].map(typed);
        assert_eq!(json!(values), json!([true, -5, "007", "1.10", "True", ""]));
    }
}
