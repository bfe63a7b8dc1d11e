//! The `apps tokens` commands.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::identifier::{self, Identifier};
use crate::cli::table::Table;
use crate::cli::{key_expiry, users};
use clap::Subcommand;
use quorumscale_admin::apps::tokens::{AppTokens, NewAppToken};
use quorumscale_api::route::V1;
use quorumscale_state::apps::tokens::TOKEN_START;
use quorumscale_state::shown_part;
use serde_json::{Value, json};

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Create a token that opens one application as one user
    ///
    /// Send it in the header "Authorization: Bearer TOKEN". The token is shown only once. Users can also create their
    /// own in the console.
    #[command(visible_aliases = ["c", "new"])]
    Create {
        #[arg(value_name = "APP")]
        app: String,
        /// Name or ID of the user
        #[arg(short, long, value_name = "string", required = true, value_parser = identifier::parse)]
        user: Identifier,
        /// What the token is for
        #[arg(long, value_name = "string")]
        description: Option<String>,
        /// Lifetime, such as 30d (default: 1y)
        #[arg(short, long, value_name = "string")]
        expiration: Option<String>,
    },
    /// List the tokens of all applications, or of one
    #[command(visible_alias = "ls")]
    List {
        #[arg(value_name = "APP")]
        app: Option<String>,
    },
    /// Revoke a token, and close its connections
    Revoke {
        #[arg(value_name = "ID")]
        prefix: String,
    },
}

pub(super) async fn run(context: &mut Context<'_>, command: Command) -> Result<(), Error> {
    let client = context.client()?;
    match command {
        Command::Create { app, user, description, expiration } => {
            let expiration = expiration.as_deref().map(key_expiry::from_now).transpose()?;
            let user = users::id_of(context, &user).await?;
            let body = json!({"app": app, "user": user, "description": description, "expiration": expiration});
            let created: NewAppToken = client.send("creating the token", V1::createAppToken, &body).await?;
            context.show(created.secret.clone(), &created)
        }
        Command::List { app } => {
            let AppTokens { mut tokens } = client.call("listing tokens", V1::listAppTokens).await?;
            tokens.retain(|token| app.as_ref().is_none_or(|app| app.trim_start_matches("app:") == token.app));
            let mut table = Table::new(&["ID", "Application", "User", "Description", "Expiration"]);
            for token in &tokens {
                let texts = [&token.id, &token.app, &token.user, &token.description].map(|text| text.as_str().into());
                table.row(texts.into_iter().chain([key_expiry::expiration(Some(&token.expires_at))]).collect());
            }
            let text =
                if tokens.is_empty() { "There are no tokens.".into() } else { table.render(context.terminal.style()) };
            context.show(text, &tokens)
        }
        Command::Revoke { prefix } => {
            // A whole token must not end up in a URL.
            let id = shown_part(prefix.strip_prefix(TOKEN_START).unwrap_or(&prefix));
            let response: Value = client.call("revoking the token", V1::revokeAppToken.at([&id])).await?;
            context.show("Token revoked", &response)
        }
    }
}
