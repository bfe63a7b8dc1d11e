//! Reports what hosted tailnets have used.

use crate::rest::json::Json;
use crate::rest::query::Query;
use crate::rest::request::{ReadState, invalid_param};
use crate::{Options, tailnets};
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::tailnets::unwritten_usage;
use quorumscale_state::tailnets::usage::{Period, UsageRecord};
use quorumscale_state::{State as View, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct UsageQuery {
    /// Returns one row for each period of this tailnet, instead of one for each tailnet.
    name: String,
    /// Whether a period is an hour or, by default, a day in UTC. The last 48 hours and 92 days are kept.
    #[schemars(extend("enum" = ["hour", "day"]))]
    period: String,
    /// Starts with the period that contains this time. The default is the oldest that is kept.
    #[schemars(with = "quorumscale_admin::formats::Time")]
    since: Option<jiff::Timestamp>,
    /// Ends with the last period that starts before this time.
    #[schemars(with = "quorumscale_admin::formats::Time")]
    until: Option<jiff::Timestamp>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct UsageList {
    pub usage: Vec<TailnetUsage>,
}

/// What a tailnet has used on all replicas together.
#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TailnetUsage {
    pub id: String,
    pub name: String,
    /// The start of the period.
    pub time: String,
    /// API requests with the tailnet's own credentials.
    pub requests: u64,
    pub writes: u64,
    pub cpu_seconds: f64,
    /// The time spent applying the tailnet's writes, during which all other writes wait.
    pub apply_seconds: f64,
    pub relay_bytes: u64,
    /// The number of requests or packets that each limit has rejected.
    pub refusals: BTreeMap<String, u64>,
    /// This and the following fields are the highest of the samples. They are 0 for an earlier period without activity.
    pub nodes: u64,
    pub nodes_online: u64,
    pub stored_bytes: u64,
}

impl TailnetUsage {
    fn of(state: &View, start: Time, UsageRecord { usage, nodes, nodes_online, stored_bytes }: UsageRecord) -> Self {
        Self {
            id: state.tailnet_id().to_string(),
            name: state.tailnet_name().into(),
            time: start.to_string(),
            requests: usage.requests,
            writes: usage.writes,
            cpu_seconds: usage.cpu_micros as f64 / 1e6,
            apply_seconds: usage.apply_micros as f64 / 1e6,
            relay_bytes: usage.relay_bytes,
            refusals: usage.refusals,
            nodes,
            nodes_online,
            stored_bytes,
        }
    }
}

impl UsageQuery {
    /// Returns the starts of the selected periods, oldest first.
    fn starts(&self, period: Period, now: Time) -> Result<Vec<Time>, OperationError> {
        let [since, until] = [self.since, self.until].map(|time| time.map(|time| Time(time.as_millisecond())));
        let kept: Vec<_> =
            (0..period.kept() as u32).rev().map(|age| period.start(now) - period.length() * age).collect();
        let is_selected =
            |start: &Time| since.is_none_or(|it| period.start(it) <= *start) && until.is_none_or(|it| *start < it);
        let starts: Vec<_> = kept.iter().copied().filter(is_selected).collect();
        match starts.is_empty() || since.is_some_and(|since| since < kept[0]) {
            true => Err(OperationError::conflict(format!(
                "usage is known from {} until now: choose a range within that",
                kept[0]
            ))),
            false => Ok(starts),
        }
    }
}

pub(crate) async fn get(
    State(options): State<Arc<Options>>,
    ReadState(root): ReadState,
    Query(query): Query<UsageQuery>,
) -> Result<Json<UsageList>, OperationError> {
    let period = match query.period.as_str() {
        "hour" => Period::Hour,
        "day" | "" => Period::Day,
        other => return Err(invalid_param("period", "hour or day", other)),
    };
    let now = options.cluster.now();
    let (starts, unwritten) = (query.starts(period, now)?, unwritten_usage(&options).await);
    let sum = |state: &View, starts: &[Time]| {
        let (id, mut total) = (state.tailnet_id(), UsageRecord::default());
        let current = UsageRecord::current(&root, id, unwritten.get(&id).cloned().unwrap_or_default());
        let records = period.history(&root, id).chain(current.iter().map(|record| (period.start(now), record)));
        records.filter(|(start, _)| starts.binary_search(start).is_ok()).for_each(|(_, record)| total.add(record));
        TailnetUsage::of(state, starts[0], total)
    };
    if query.name.is_empty() {
        let mut usage: Vec<_> =
            quorumscale_util::work::blocking(|| tailnets::hosted(&root).map(|state| sum(state, &starts)).collect());
        usage.sort_by(|a, b| (b.cpu_seconds + b.apply_seconds).total_cmp(&(a.cpu_seconds + a.apply_seconds)));
        return Ok(Json(UsageList { usage }));
    }
    let state = tailnets::find(&root, &query.name)?;
    state
        .tailnet()
        .ok_or_else(|| OperationError::conflict("usage is recorded only for hosted tailnets: name one of those"))?;
    Ok(Json(UsageList { usage: starts.chunks(1).map(|start| sum(state, start)).collect() }))
}
