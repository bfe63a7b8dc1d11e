//! The filters of `users list`.

use super::lookup::{find, find_named};
use crate::cli::client::Client;
use crate::cli::error::Error;
use crate::cli::identifier::{self, Identifier};
use crate::cli::{go_format, suggest};
use clap::Args;
use quorumscale_api::route::V1;
use quorumscale_api::types::User;
use serde::Deserialize;

#[derive(Debug, Args)]
pub(super) struct Filter {
    /// Filter by user ID, name or email address
    #[arg(short, long, value_name = "user", default_value = "-1", value_parser = identifier::parse_signed)]
    identifier: Identifier<i64>,
    /// Filter by user name
    #[arg(short, long, value_name = "string", default_value = "")]
    name: String,
    /// Filter by email address
    #[arg(short, long, value_name = "string", default_value = "")]
    email: String,
    /// Filter by part of the name, email address or a group
    #[arg(short, long, value_name = "string", value_parser = go_format::non_blank)]
    search: Option<String>,
    /// Filter by role: admin, network-admin, auditor or member
    #[arg(long, value_name = "string", value_parser = go_format::non_blank)]
    role: Option<String>,
    /// Filter by status: active or disabled
    #[arg(long, value_name = "string", value_parser = suggest::one_of(&["active", "disabled"]))]
    status: Option<String>,
}

#[derive(Deserialize)]
struct Page {
    total: usize,
    users: Vec<super::lookup::UserResponse>,
}

impl Filter {
    pub async fn users(&self, client: &Client) -> Result<Vec<User>, Error> {
        match (self.exact(client).await?, self.searched(client).await?) {
            (Some(exact), Some(searched)) => Ok(exact.into_iter().filter(|user| searched.contains(user)).collect()),
            (Some(users), None) | (None, Some(users)) => Ok(users),
            (None, None) => find(client, V1::listUsers).await,
        }
    }

    /// Applies the filters that Headscale has, if any is set.
    async fn exact(&self, client: &Client) -> Result<Option<Vec<User>>, Error> {
        let mut found = match &self.identifier {
            Identifier::Name(name) => Some(find_named(client, name, false).await?),
            Identifier::Id(id @ 1..) => Some(find(client, V1::listUsers.param("id", id)).await?),
            Identifier::Id(_) => None,
        };
        for (filter, value) in [("name", &self.name), ("email", &self.email)] {
            if !value.is_empty() {
                let mut users = find(client, V1::listUsers.param(filter, value)).await?;
                users.retain(|user| found.as_ref().is_none_or(|found| found.contains(user)));
                found = Some(users);
            }
        }
        Ok(found)
    }

    /// Applies the other filters, if any is set.
    async fn searched(&self, client: &Client) -> Result<Option<Vec<User>>, Error> {
        let [search, role, status] =
            [&self.search, &self.role, &self.status].map(|flag| flag.as_deref().unwrap_or_default());
        let filters = [("q", search), ("role", super::lookup::role_name(role)), ("status", status)];
        if filters.iter().all(|(_, value)| value.is_empty()) {
            return Ok(None);
        }
        let found =
            client.get_all("listing users", V1::searchUsers, &filters, |page: Page| (page.users, page.total)).await?;
        Ok(Some(found.into_iter().map(|found| found.user).collect()))
    }
}
