//! Amazon Route 53.

use crate::{Api, ApiError, RecordSet, StoredSet, Zone};
use http::request::Builder;
use quorumscale_util::time::Time;
use ring::{digest, hmac};

pub async fn zone_id(api: &Api, name: &str) -> Result<Option<String>, ApiError> {
    let xml = api.call("GET", &format!("/2013-04-01/hostedzonesbyname?dnsname={name}"), String::new()).await?;
    let zone =
        elements(&xml, "HostedZone").find(|it| has(it, "Name", &format!("{name}.")) && !has(it, "PrivateZone", "true"));
    Ok(zone.and_then(|zone| elements(zone, "Id").next()?.rsplit('/').next()).map(Into::into))
}

pub async fn replace(api: &Api, zone: &Zone, set: &RecordSet<'_>) -> Result<(), ApiError> {
    let (path, RecordSet { name, kind, values }) = (format!("/2013-04-01/hostedzone/{}/rrset", zone.id), set);
    let (action, content) = if values.is_empty() {
        // A deletion has to repeat the current records.
        let Some(current) = current(api, zone, set).await? else { return Ok(()) };
        ("DELETE", current)
    } else {
        let records: String =
            set.contents().map(|it| format!("<ResourceRecord><Value>{it}</Value></ResourceRecord>")).collect();
        (
            "UPSERT",
            format!(
                "<Name>{name}.</Name><Type>{kind}</Type><TTL>{}</TTL><ResourceRecords>{records}</ResourceRecords>",
                zone.ttl
            ),
        )
    };
    let body = format!(
        "<ChangeResourceRecordSetsRequest xmlns=\"https://route53.amazonaws.com/doc/2013-04-01/\"><ChangeBatch><Changes>\
         <Change><Action>{action}</Action><ResourceRecordSet>{content}</ResourceRecordSet></Change>\
         </Changes></ChangeBatch></ChangeResourceRecordSetsRequest>"
    );
    api.call("POST", &path, body).await.map(drop)
}

pub async fn read(api: &Api, zone: &Zone, set: &RecordSet<'_>) -> Result<StoredSet, ApiError> {
    let xml = current(api, zone, set).await?.unwrap_or_default();
    // An alias record has a target instead of values.
    let values = elements(&xml, "Value").chain(elements(&xml, "DNSName")).map(|value| value.replace("&quot;", "\""));
    Ok(StoredSet::new(values, has(&xml, "TTL", &zone.ttl.to_string())))
}

/// Returns the XML of a record set, if it exists.
async fn current(api: &Api, zone: &Zone, set: &RecordSet<'_>) -> Result<Option<String>, ApiError> {
    let (name, kind) = (set.name, set.kind);
    let path = format!("/2013-04-01/hostedzone/{}/rrset?maxitems=1&name={name}&type={kind}", zone.id);
    // The list begins at the name, or at the next one that exists.
    let xml = api.call("GET", &path, String::new()).await?;
    let found =
        elements(&xml, "ResourceRecordSet").find(|it| has(it, "Name", &format!("{name}.")) && has(it, "Type", kind));
    Ok(found.map(String::from))
}

fn elements<'x>(xml: &'x str, name: &str) -> impl Iterator<Item = &'x str> + use<'x> {
    let (start, end) = (format!("<{name}>"), format!("</{name}>"));
    Vec::from_iter(xml.split(&start).skip(1).filter_map(|rest| Some(rest.split_once(&end)?.0))).into_iter()
}

fn has(xml: &str, name: &str, value: &str) -> bool {
    elements(xml, name).next() == Some(value)
}

pub fn sign(request: Builder, body: &str, key_id: &str, secret: &str) -> Builder {
    let time = Time::cluster_now().to_jiff().strftime("%Y%m%dT%H%M%SZ").to_string();
    let authorization = authorization(&request, body, (key_id, secret), &time).unwrap_or_default();
    request.header("x-amz-date", time).header("authorization", authorization)
}

/// Computes Signature Version 4. The query's parameters must be sorted.
pub fn authorization(request: &Builder, body: &str, (key_id, secret): (&str, &str), time: &str) -> Option<String> {
    const HEADERS: &str = "host;x-amz-date";
    let hash = |text: &str| hex::encode(digest::digest(&digest::SHA256, text.as_bytes()));
    let mac = |key: Vec<u8>, text: &str| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), text.as_bytes()).as_ref().to_vec()
    };
    let (method, url) = (request.method_ref()?, request.uri_ref()?);
    let (host, path, query) = (url.authority()?, url.path(), url.query().unwrap_or_default());
    let canonical = format!("{method}\n{path}\n{query}\nhost:{host}\nx-amz-date:{time}\n\n{HEADERS}\n{}", hash(body));
    let scope = format!("{time:.8}/us-east-1/route53/aws4_request");
    let key = scope.split('/').fold(format!("AWS4{secret}").into_bytes(), mac);
    let signature = hex::encode(mac(key, &format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", hash(&canonical))));
    Some(format!("AWS4-HMAC-SHA256 Credential={key_id}/{scope}, SignedHeaders={HEADERS}, Signature={signature}"))
}
