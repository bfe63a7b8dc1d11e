//! Runs policy tests, compares policies, and explains access decisions.
//!
//! These operations are read-only, but use `POST` because the request may include a policy to evaluate.

use crate::rest::body::{Body, OptionalBody};
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::{Options, types};
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_admin::policy::validation::{diagnosis, query, refused, text};
use quorumscale_admin::policy::workers::READS;
use quorumscale_policy::comparison::{self, AccessChange, Comparison};
use quorumscale_policy::explain::{
    AllowedSources, ExplainError, Explanation, PreviewMatch, PreviewSubject, Question, Trials, allowed_sources,
    explain_within, group_members, preview, trials_within,
};
use quorumscale_policy::{Diagnosis, Diagnostic, PolicyError};
use quorumscale_state::State as View;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns the operations that test, compare and explain policies.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::testPolicy, post, "/policy/test", "Runs the policy's tests", test)
            .changes_nothing()
            .description("Failed tests are reported in a successful response."),
        operation!(
            V1::comparePolicy,
            post,
            "/policy/compare",
            "Shows how a proposed policy would change access",
            compare
        )
        .changes_nothing()
        .expensive()
        .description(
            "Compares the proposed policy with the active one, and summarizes the changes by group, tag and user.",
        ),
        operation!(
            V1::explainAccess,
            post,
            "/policy/explain/access",
            "Explains whether a source can reach a destination",
            access,
        )
        .changes_nothing(),
        operation!(
            V1::explainSsh,
            post,
            "/policy/explain/ssh",
            "Explains whether a source can connect to a destination over SSH",
            ssh,
        )
        .changes_nothing(),
        operation!(
            V1::explainRoute,
            post,
            "/policy/explain/route",
            "Explains how a route is approved and which nodes can use it",
            route,
        )
        .changes_nothing(),
        operation!(
            V1::explainService,
            post,
            "/policy/explain/service",
            "Explains how a service's host is approved and which nodes can use the service",
            service,
        )
        .changes_nothing(),
        operation!(V1::explainTag, post, "/policy/explain/tag", "Explains whether a user can assign a tag", tag)
            .changes_nothing(),
        operation!(
            V1::explainSources,
            post,
            "/policy/explain/sources",
            "Lists the users and nodes that can reach a destination",
            sources,
        )
        .changes_nothing(),
        operation!(
            V1::previewRules,
            post,
            "/policy/explain/rules",
            "Lists the rules that apply to a user or a destination",
            rules,
        )
        .changes_nothing(),
    ]
}

#[derive(Deserialize, JsonSchema)]
struct Test {
    /// A policy to evaluate instead of the active one.
    #[schemars(with = "Option<formats::Policy>")]
    policy: Option<String>,
}

async fn test(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    OptionalBody(body): OptionalBody<Test>,
) -> Result<Json<Trials>, OperationError> {
    let results =
        READS.run(&options, view, |view, budget| trials_within(&text(view, body.policy), view, budget)).await?;
    Ok(Json(results.map_err(|error| refused("testing policy", &error))?))
}

#[derive(Deserialize, JsonSchema)]
struct Proposed {
    /// The proposed policy.
    #[schemars(with = "formats::Policy")]
    policy: String,
}

async fn compare(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Body(body): Body<Proposed>,
) -> Result<Json<types::PolicyComparison>, OperationError> {
    let (requestable, _) = quorumscale_admin::access::rules(&options);
    let compared = query(&options, view, None, move |active, view, budget| {
        let Diagnosis { policy, warnings, .. } = diagnosis(view, &body.policy, &requestable, budget);
        let found = comparison::compare_within(active, &body.policy, policy?, view, &requestable, budget)?;
        Ok::<_, PolicyError>((found, warnings))
    });
    let (found, warnings) = compared.await?.map_err(|error| refused("comparing policies", &error))?;
    Ok(Json(render_comparison(found, warnings)))
}

pub(crate) fn render_comparison(found: Comparison, warnings: Vec<Diagnostic>) -> types::PolicyComparison {
    let change = |change: AccessChange| types::AccessChange {
        change: if change.is_loss { "lost" } else { "gained" }.into(),
        sources: change.sources,
        destinations: change.destinations,
        access: change.access,
        source_machines: change.source_machines,
        destination_machines: change.destination_machines,
        text: change.text,
    };
    types::PolicyComparison {
        changes: found.changes.into_iter().map(change).collect(),
        more: found.more,
        losing_machines: found.losing_machines,
        gaining_machines: found.gaining_machines,
        complete: found.is_complete,
        warnings,
    }
}

#[derive(Deserialize, JsonSchema)]
struct Access {
    /// The source, in policy syntax: a user, tag, node or address.
    source: String,
    /// The destination and port, such as `server:443` or `svc:web:443`.
    destination: String,
    /// The protocol. The default is `tcp`.
    #[serde(default)]
    protocol: String,
    /// A policy to evaluate instead of the active one.
    #[schemars(with = "Option<formats::Policy>")]
    policy: Option<String>,
}

async fn access(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Body(body): Body<Access>,
) -> Result<Json<Explanation>, OperationError> {
    let Access { source, destination, protocol, policy } = body;
    respond(&options, view, policy, Question::Access { source, destination, protocol }).await
}

#[derive(Deserialize, JsonSchema)]
struct Ssh {
    /// The source, in policy syntax: a user, tag, node or address.
    source: String,
    /// The SSH user and destination, such as `root@server`.
    destination: String,
    /// A policy to evaluate instead of the active one.
    #[schemars(with = "Option<formats::Policy>")]
    policy: Option<String>,
}

async fn ssh(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Body(body): Body<Ssh>,
) -> Result<Json<Explanation>, OperationError> {
    let Ssh { source, destination, policy } = body;
    respond(&options, view, policy, Question::Ssh { source, destination }).await
}

#[derive(Deserialize, JsonSchema)]
struct Route {
    /// The route, such as `10.0.0.0/8`.
    prefix: String,
    /// The name or ID of the node that advertises the route.
    node: String,
    /// A policy to evaluate instead of the active one.
    #[schemars(with = "Option<formats::Policy>")]
    policy: Option<String>,
}

async fn route(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Body(body): Body<Route>,
) -> Result<Json<Explanation>, OperationError> {
    let Route { prefix, node, policy } = body;
    respond(&options, view, policy, Question::Route { prefix, node }).await
}

#[derive(Deserialize, JsonSchema)]
struct ServiceQuestion {
    /// The service, such as `svc:web`.
    service: String,
    /// The name or ID of the node that hosts the service.
    node: String,
    /// A policy to evaluate instead of the active one.
    #[schemars(with = "Option<formats::Policy>")]
    policy: Option<String>,
}

async fn service(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Body(body): Body<ServiceQuestion>,
) -> Result<Json<Explanation>, OperationError> {
    let ServiceQuestion { service, node, policy } = body;
    respond(&options, view, policy, Question::Service { service, node }).await
}

#[derive(Deserialize, JsonSchema)]
struct Tag {
    /// The tag.
    #[schemars(with = "formats::Tag")]
    tag: String,
    /// The user's name, email address or ID.
    user: String,
    /// A policy to evaluate instead of the active one.
    #[schemars(with = "Option<formats::Policy>")]
    policy: Option<String>,
}

async fn tag(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Body(body): Body<Tag>,
) -> Result<Json<Explanation>, OperationError> {
    let Tag { tag, user, policy } = body;
    respond(&options, view, policy, Question::Tag { tag, user }).await
}

#[derive(Deserialize, JsonSchema)]
struct SourcesQuestion {
    /// The destination and port, such as `db:5432`, `tag:db:5432` or `svc:web:443`.
    destination: String,
    /// The protocol. The default is `tcp`.
    #[serde(default)]
    protocol: String,
    /// A policy to evaluate instead of the active one.
    #[schemars(with = "Option<formats::Policy>")]
    policy: Option<String>,
}

async fn sources(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Body(body): Body<SourcesQuestion>,
) -> Result<Json<AllowedSources>, OperationError> {
    let SourcesQuestion { destination, protocol, policy } = body;
    let found = query(&options, view, policy, move |policy, view, budget| {
        allowed_sources(policy, view, &destination, &protocol, budget)
    });
    found.await?.map(Json).map_err(failed)
}

#[derive(Deserialize, JsonSchema)]
struct Preview {
    /// A user, group, tag or node, or a destination such as `db:5432`, `100.64.0.4:443` or `svc:web:443`.
    subject: String,
    /// A policy to evaluate instead of the active one.
    #[schemars(with = "Option<formats::Policy>")]
    policy: Option<String>,
}

#[derive(JsonSchema, Serialize)]
struct PreviewedRules {
    matches: Vec<PreviewMatch>,
    /// The enabled users in each group among the rules' sources.
    members: BTreeMap<String, Vec<String>>,
}

async fn rules(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Body(body): Body<Preview>,
) -> Result<Json<PreviewedRules>, OperationError> {
    const ACTION: &str = "previewing policy";
    let subject = PreviewSubject::destination(&body.subject).unwrap_or(PreviewSubject::Named(body.subject));
    let found = query(&options, view, body.policy, move |policy, view, budget| {
        let matches = preview(policy, view, &subject, budget)?;
        Ok::<_, ExplainError>(PreviewedRules { members: group_members(policy, view, &matches, budget)?, matches })
    });
    found.await?.map(Json).map_err(|error| match error {
        ExplainError::Policy(error) => refused(ACTION, &error),
        ExplainError::Question(_) => {
            OperationError::not_found(ACTION).because(format!("{error}. For a destination, use IP:PORT or NAME:PORT"))
        }
    })
}

async fn respond(
    options: &Options,
    view: Arc<View>,
    policy: Option<String>,
    question: Question,
) -> Result<Json<Explanation>, OperationError> {
    let found =
        query(options, view, policy, move |policy, view, budget| explain_within(policy, view, &question, budget));
    found.await?.map(Json).map_err(failed)
}

fn failed(error: ExplainError) -> OperationError {
    const ACTION: &str = "explaining policy";
    match error {
        ExplainError::Policy(error) => refused(ACTION, &error),
        // The request refers to something that does not exist.
        error @ ExplainError::Question(_) => OperationError::not_found(ACTION).because(error),
    }
}
