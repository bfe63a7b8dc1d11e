//! `apps visits`.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::table::{Cell, Table};
use quorumscale_api::apps::visits::AppVisits;
use quorumscale_api::route::V1;

pub(super) async fn run(context: &mut Context<'_>, name: &str) -> Result<(), Error> {
    let AppVisits { visits } = context.client()?.call("listing the visits", V1::listAppVisits.at([&name])).await?;
    if visits.is_empty() && context.is_on_screen() {
        return context.show("This replica has had no visit since it started.", &visits);
    }
    let mut table = Table::new(&["Time", "User", "Address", "Request", "Result"]);
    for visit in &visits {
        table.row(vec![
            visit.time.as_str().into(),
            visit.user.as_str().into(),
            visit.address.as_str().into(),
            format!("{} {}", visit.method, visit.path).into(),
            Cell::good(if visit.allowed { "allowed" } else { "refused" }, visit.allowed),
        ]);
    }
    context.show(table.render(context.terminal.style()), &visits)
}
