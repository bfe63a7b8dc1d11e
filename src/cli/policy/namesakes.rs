//! The `policy namesakes` and `policy rebind` commands.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::table::Table;
use quorumscale_admin::policy::namesakes::{Namesake, Namesakes};
use quorumscale_api::route::V1;
use serde_json::{Value, json};

async fn all(context: &mut Context<'_>) -> Result<Vec<Namesake>, Error> {
    let Namesakes { namesakes, .. } = context.client()?.call("listing namesakes", V1::listNamesakes).await?;
    Ok(namesakes)
}

pub(super) async fn list(context: &mut Context<'_>) -> Result<(), Error> {
    let namesakes = all(context).await?;
    if namesakes.is_empty() {
        return context.show("There are no namesakes.", &namesakes);
    }
    let mut table = Table::new(&["Name", "Rules apply to", "Namesake"]);
    for Namesake { name, bound_to, holder, .. } in &namesakes {
        table.row(vec![name.as_str().into(), bound_to.as_str().into(), holder.as_str().into()]);
    }
    let hint = format!("To give a namesake the rules, run \"{} policy rebind NAME\".", context.invocation());
    context.show(format!("{}\n\n{hint}", table.render(context.terminal.style())), &namesakes)
}

pub(super) async fn rebind(context: &mut Context<'_>, name: &str) -> Result<(), Error> {
    let is_named =
        |it: &Namesake| it.name == name || it.name == format!("{name}@") || it.name == name.to_ascii_lowercase();
    let Some(Namesake { name, user_id, holder, bound_to, .. }) = all(context).await?.into_iter().find(is_named) else {
        return Err(Error::message(format!(
            "{name:?} has no namesake: see \"{} policy namesakes\"",
            context.invocation()
        )));
    };
    context.require_confirmation(&format!("Move the rules for {name:?} from {bound_to} to {holder}?"))?;
    let body = json!({"name": name, "userId": user_id});
    let response: Value = context.client()?.send("rebinding the name", V1::rebindName, &body).await?;
    context.show(format!("The rules for {name:?} now apply to {holder}"), &response)
}
