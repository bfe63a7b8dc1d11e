//! Changes DNS records, name servers and the base domain.

pub mod https;
pub mod nameservers;

use crate::auth::Principal;
use crate::dns::nameservers::update::Update;
use crate::error::OperationError;
use crate::settings::{BASE_DOMAIN, check_domain_change, refusal};
use crate::{Options, own_names, write};
use quorumscale_cluster::WriteContext;
use quorumscale_dns::values;
use quorumscale_settings::{ChangeError, Changes};
use quorumscale_state::setting_rules::check_server_name;
use quorumscale_state::{Command, DnsEdit, DnsName, DnsRecord, Nameserver, RecordData, State as View};

/// Adds a record, and returns it as it was stored. With `any_domain`, its name may be outside `zone`, the base domain.
pub async fn add_record(
    options: &Options,
    ctx: WriteContext,
    zone: &str,
    record: DnsRecord,
    any_domain: bool,
) -> Result<DnsRecord, OperationError> {
    let record = checked_record(zone, record, any_domain)?;
    own_names::check_record(options, &record)?;
    edit(options, ctx, "adding the record", DnsEdit::AddRecord(record.clone())).await?;
    Ok(record)
}

/// Returns a record as [`add_record`] stores it.
pub fn checked_record(zone: &str, record: DnsRecord, any_domain: bool) -> Result<DnsRecord, OperationError> {
    let DnsRecord { name, data, public } = record;
    // Clients cannot resolve TXT records locally, so the name servers have to serve them.
    let public = public || matches!(data, RecordData::Txt(_));
    // Only the addresses that clients resolve locally may have a name that is not a valid host name.
    if public || data.target().is_some() {
        values::name(name.as_str())?;
    }
    if name.within(zone).is_none() && !any_domain && !public {
        return Err(OperationError::conflict(format!(
            "{name} is outside the zone {zone:?}: choose a name in the zone, or use --any-domain to override it for \
             clients"
        )));
    }
    Ok(DnsRecord { name, data, public })
}

pub async fn remove_records(
    options: &Options,
    ctx: WriteContext,
    name: DnsName,
    kind: Option<String>,
    value: Option<String>,
) -> Result<(), OperationError> {
    edit(options, ctx, "removing records", DnsEdit::RemoveRecords { name, kind, value }).await
}

pub async fn add_nameserver(options: &Options, ctx: WriteContext, server: Nameserver) -> Result<(), OperationError> {
    let server = Nameserver { address: values::name_server(&server.address)?, ..server };
    edit(options, ctx, "adding the name server", DnsEdit::AddNameserver(server)).await
}

/// Removes name servers, whether they are in the settings or were added with [`add_nameserver`]. `domain` is empty for
/// global ones. It may be invalid if the settings have it.
pub async fn remove_nameservers(
    options: &Options,
    ctx: WriteContext,
    domain: &str,
    address: Option<String>,
) -> Result<(), OperationError> {
    let suffix = values::normalize_suffix(domain);
    if suffix.is_empty() && address.is_none() {
        return Err(OperationError::conflict("specify the address or the domain of the name servers to remove"));
    }
    let removal = |view: &View| {
        let of = |domain: Option<&str>| nameservers::removal(&options.settings, view, domain, address.as_deref());
        match suffix.as_str() {
            // The name servers of the split DNS domain "." are listed as global ones.
            "" => of(None).or_else(|| of(Some(""))),
            suffix => of(Some(suffix)),
        }
    };
    if removal(&*options.cluster.linearizable().await?).is_some() {
        let changes = |view: &View| removal(view).unwrap_or_default().changes(&options.settings, view);
        return options.settings.update(&ctx, &changes).await.map(drop).map_err(refusal);
    }
    let domain = values::suffix(domain)?;
    edit(options, ctx, "removing name servers", DnsEdit::RemoveNameservers { domain, address }).await
}

/// Replaces parts of the DNS settings. For the inner error, see [`super::settings::change`].
pub async fn update(
    options: &Options,
    ctx: WriteContext,
    update: &Update,
) -> Result<Result<(), ChangeError>, OperationError> {
    update.validate().map_err(|error| OperationError::bad_request("changing DNS settings").because(error))?;
    let settings = &options.settings;
    Ok(settings.update(&ctx, &|view| update.changes(settings, view)).await.map(drop))
}

pub async fn set_domain(
    options: &Options,
    principal: &Principal,
    ctx: WriteContext,
    domain: DnsName,
) -> Result<(), OperationError> {
    let host = options.server_url.get().parse::<http::Uri>().ok().and_then(|url| url.host()?.parse::<DnsName>().ok());
    // The state has the server's name only if it is a stored setting or a replica has reported it.
    if let Some(violation) = host.and_then(|host| check_server_name(domain.as_str(), host)) {
        return Err(OperationError::conflict(violation.to_string()));
    }
    let changes = Changes::parse([(BASE_DOMAIN.into(), domain.as_str().into())]).map_err(refusal)?;
    check_domain_change(options, principal, &*options.cluster.linearizable().await?, &changes)?;
    edit(options, ctx, "changing the domain", DnsEdit::SetDomain(domain)).await
}

async fn edit(options: &Options, ctx: WriteContext, action: &str, edit: DnsEdit) -> Result<(), OperationError> {
    write(options, ctx, action, Command::EditDns { edit }).await.map(drop)
}
