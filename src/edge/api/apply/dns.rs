//! Plans the changes to DNS records. Name servers and the base domain are settings.

use super::document::{self, line, unplaced};
use super::planner::{Checked, DUPLICATE, Planner};
use super::types::{ApplyAction, ApplyRequest, ApplyStep};
use crate::route::V1;
use quorumscale_admin::auth::Permission::ManageNetwork;
use quorumscale_admin::dns::checked_record;
use quorumscale_admin::own_names;
use quorumscale_dns::values;
use quorumscale_state::managed::{self, Kind, record_id};
use quorumscale_state::revision::Resource;
use quorumscale_state::{Command, DnsEdit, DnsName, DnsRecord, State as View};
use serde_json::json;
use serde_saphyr::Spanned;
use std::collections::BTreeSet;

pub(super) fn plan(planner: &mut Planner<'_>, entries: &[Spanned<document::Record>]) {
    let (zone, existing) = (planner.state.base_domain().to_owned(), planner.state.dns().clone());
    let (mut ids, mut wanted) = (BTreeSet::new(), Vec::new());
    for spanned in entries {
        let entry = &spanned.value;
        planner.entry(line(spanned), &format!("DNS record {}", entry.name), |planner| {
            let name = values::record_name(&entry.name)?.qualified(&zone)?;
            let data = values::record_data(&entry.kind, &entry.value)?.qualified(&zone)?;
            let record = checked_record(&zone, DnsRecord { name, data, public: entry.public }, true)?;
            if record.name.within(&zone).is_none() && !entry.any_domain && !record.public {
                return Err(
                    format!("it is outside the zone {zone:?}: fix the name, or add \"any_domain: true\"").into()
                );
            }
            let id = record_id(&record, &zone);
            if !ids.insert(id.clone()) {
                return Err(DUPLICATE.into());
            }
            planner.claim(Kind::DnsRecord, &id, record.name.as_str());
            wanted.push((line(spanned), record));
            Ok(())
        });
    }
    // Removals come first, because a CNAME cannot share its name with another record.
    let owned = managed::all(planner.current, Kind::DnsRecord).into_iter().map(|(id, _)| id);
    let unlisted: BTreeSet<_> = owned.filter(|id| !ids.contains(id)).collect();
    for record in existing.records.iter().filter(|record| unlisted.contains(&record_id(record, &zone))) {
        planner.entry(0, &subject(record), |planner| remove(planner, record));
    }
    for (line, record) in wanted.into_iter().filter(|(_, record)| !existing.records.contains(record)) {
        let is_known = existing.records.contains(&DnsRecord { public: !record.public, ..record.clone() });
        let action = if is_known { ApplyAction::Update } else { ApplyAction::Create };
        planner.entry(line, &subject(&record), |planner| add(planner, action, record));
    }
}

fn subject(record: &DnsRecord) -> String {
    format!("DNS record {} {} {}", record.name, record.data.kind(), record.data)
}

fn add(planner: &mut Planner<'_>, action: ApplyAction, record: DnsRecord) -> Checked {
    own_names::check_record(planner.options, &record)?;
    let DnsRecord { name, data, public } = &record;
    let body = json!({
        "name": name.as_str(), "type": data.kind(), "value": data.to_string(), "public": public, "anyDomain": true
    });
    let request = ApplyRequest::to(V1::addDnsRecord).with(body).for_entry(Kind::DnsRecord, name.as_str());
    let request = request.if_revision(planner.revision(Resource::DnsRecords));
    let details = Vec::from_iter((*public || action == ApplyAction::Update).then(|| format!("public: {public}")));
    let step = ApplyStep::new(action, subject(&record), details, vec![request]);
    planner.rehearse(Command::EditDns { edit: DnsEdit::AddRecord(record) })?;
    planner.add(&[ManageNetwork], step);
    Ok(())
}

fn remove(planner: &mut Planner<'_>, record: &DnsRecord) -> Checked {
    let (name, kind, value) = (record.name.clone(), record.data.kind(), record.data.to_string());
    let route = V1::removeDnsRecords.param("name", &name).param("type", kind).param("value", &value);
    let request = ApplyRequest::to(route).if_revision(planner.revision(Resource::DnsRecords));
    let edit = DnsEdit::RemoveRecords { name, kind: Some(kind.into()), value: Some(value) };
    planner.rehearse(Command::EditDns { edit })?;
    planner.add(&[ManageNetwork], ApplyStep::new(ApplyAction::Remove, subject(record), Vec::new(), vec![request]));
    Ok(())
}

pub(super) fn export(view: &View) -> Vec<Spanned<document::Record>> {
    let zone = view.base_domain();
    // A single label follows the base domain.
    let short = |name: &DnsName| {
        name.within(zone).filter(|it| !it.is_empty() && !it.contains('.')).unwrap_or(name.as_str()).to_owned()
    };
    let entry = |record: &DnsRecord| document::Record {
        name: short(&record.name),
        kind: record.data.kind().into(),
        value: record.data.target().map_or_else(|| record.data.to_string(), short),
        public: record.public,
        any_domain: record.name.within(zone).is_none(),
    };
    view.dns().records.iter().map(entry).map(unplaced).collect()
}
