//! Creates and revokes the tokens with which scripts and mobile apps open an application.

use crate::error::{OperationError, unexpected};
use crate::{Options, edit_feature, users};
use quorumscale_cluster::WriteContext;
use quorumscale_operations::secret::NewKey;
use quorumscale_state::apps::tokens::{self, NewToken, TOKEN_START};
use quorumscale_state::apps::{self, AppEdit};
use quorumscale_state::{Command, Done, Missing, State as View, UserId, shown_part};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The lifetime of a token that is created without an `expiration`.
pub const DEFAULT_LIFETIME: Duration = Duration::from_secs(365 * 24 * 60 * 60);

const REVOKING: &str = "revoking the token";

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct AppTokens {
    /// Newest first.
    pub tokens: Vec<AppToken>,
}

/// A token that opens one application as one user.
#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AppToken {
    /// The public part of the token.
    pub id: String,
    pub app: String,
    pub user_id: String,
    pub user: String,
    pub description: String,
    pub created_at: String,
    pub expires_at: String,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct NewAppToken {
    pub token: AppToken,
    /// The full token, which only this response contains.
    pub secret: String,
}

/// The options of a new token.
pub struct Terms {
    pub app: String,
    pub user: UserId,
    pub description: String,
    pub expiration: Option<jiff::Timestamp>,
}

/// Lists all tokens, or those of one user.
pub fn all(view: &View, user: Option<UserId>) -> AppTokens {
    let mut all: Vec<_> = tokens::all(view).filter(|token| user.is_none_or(|user| token.user == user)).collect();
    all.sort_by_key(|token| std::cmp::Reverse(token.created));
    AppTokens { tokens: all.into_iter().map(|token| render(view, token)).collect() }
}

fn render(view: &View, token: &tokens::AppToken) -> AppToken {
    AppToken {
        id: token.id.clone(),
        app: tokens::app_label(view, token).into(),
        user_id: token.user.to_string(),
        user: view.user(token.user).map(|user| user.name.clone()).unwrap_or_default(),
        description: token.description.clone(),
        created_at: token.created.to_string(),
        expires_at: token.expires.to_string(),
    }
}

/// Creates a token for a user who may open the application. The error doesn't reveal whether other applications exist.
pub async fn create(options: &Options, ctx: WriteContext, terms: Terms) -> Result<NewAppToken, OperationError> {
    const ACTION: &str = "creating the token";
    let Terms { app: name, user, description, expiration } = terms;
    let view = options.cluster.linearizable().await?;
    let holder = users::user(&view, user)?;
    let app =
        apps::by_name(&view, &name).filter(|app| options.policies.in_force(&view).app_access(&view, user, app).is_ok());
    let app = app.map(|app| app.id).ok_or_else(|| {
        OperationError::not_found(format!(
            "{} has no access to an application named {:?}: check the name, or grant the access first",
            holder.name,
            format!("{name:.100}")
        ))
    })?;
    let command = |key: &NewKey| {
        let (id, hash, expires) = (key.prefix.clone(), key.hash(), key.expiration(expiration, DEFAULT_LIFETIME));
        Command::App(AppEdit::CreateToken(NewToken { id, hash, app, user, description: description.clone(), expires }))
    };
    match NewKey::create(&options.cluster, TOKEN_START, ctx, command).await {
        Ok((key, Done::AppToken(token))) => Ok(NewAppToken { token: render(&view, &token), secret: key.text() }),
        Ok((_, other)) => Err(unexpected(ACTION, &other)),
        Err(error) => Err(OperationError::write(ACTION, error)),
    }
}

/// Revokes a token, given its ID or the whole token. With `holder`, another user's token counts as missing.
pub async fn revoke(
    options: &Options,
    ctx: WriteContext,
    text: &str,
    holder: Option<UserId>,
) -> Result<(), OperationError> {
    // An error must not repeat the secret.
    let id = format!("{:.12}", shown_part(text.strip_prefix(TOKEN_START).unwrap_or(text)));
    let view = options.cluster.linearizable().await?;
    if tokens::get(&view, &id).zip(holder).is_some_and(|(token, holder)| token.user != holder) {
        return Err(OperationError::refused(REVOKING, &Missing::AppToken(id).into()));
    }
    edit_feature(options, ctx, REVOKING, Command::App(AppEdit::RevokeToken(id))).await?;
    crate::revoked_everywhere(options).await;
    Ok(())
}
