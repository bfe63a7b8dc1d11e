//! Plays each provider's side of an exchange, as its API reference describes it. The end-to-end tests run PowerDNS.

use super::*;
use std::sync::{Arc, Mutex};

type Script = Arc<Mutex<std::str::Lines<'static>>>;

/// Starts a provider. Each line of `script` has a request, a part of its body, and the response.
async fn serve(account: Account, credential: &'static str, script: &'static str) -> (Api, Script) {
    let lines = Arc::new(Mutex::new(script.trim().lines()));
    let expected = lines.clone();
    let respond = async move |head: http::request::Parts, body: String| {
        let line = expected.lock().unwrap().next().expect("the script has another request");
        let [request, part, status, response] = line.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        assert_eq!(format!("{} {}", head.method, head.uri), request);
        assert!(body.contains(part) && format!("{:?}", head.headers).contains(credential), "{head:?} {body}");
        (status.parse::<http::StatusCode>().unwrap(), response)
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let api = Api { account, url: Sensitive::new(format!("http://{}", listener.local_addr().unwrap())) };
    tokio::spawn(
        axum::serve(listener, axum::Router::new().fallback(move |head, body| async move { respond(head, body).await }))
            .into_future(),
    );
    (api, lines)
}

/// Sets and deletes a challenge.
async fn play(account: Account, credential: &'static str, script: &'static str) -> Result<(), ApiError> {
    let (api, lines) = serve(account, credential, script).await;
    let zone = api.zone_of("a.b.com").await?;
    for values in [&["new".to_owned()][..], &[]] {
        api.replace(&zone, &RecordSet { name: "_acme-challenge.a.b.com", kind: "TXT", values }).await?;
    }
    assert_eq!(lines.lock().unwrap().next(), None);
    Ok(())
}

fn token() -> Secret {
    Secret::Text(Sensitive::new("hunter2".into()))
}

#[tokio::test]
async fn cloudflare_adds_before_it_deletes_and_survives_a_lost_response() {
    let script = r#"
        GET /zones?name=a.b.com || 200 | {"result": []}
        GET /zones?name=b.com || 200 | {"result": [{"id": "z"}]}
        GET /zones/z/dns_records?type=TXT&name=_acme-challenge.a.b.com&per_page=200 || 200 | {"result": [{"id": "r", "content": "old"}]}
        POST /zones/z/dns_records | "content":"\"new\"" | 502 |
        POST /zones/z/dns_records || 400 | {"errors": [{"code": 81058, "message": "An identical record already exists."}]}
        GET /zones/z/dns_records?type=TXT&name=_acme-challenge.a.b.com&per_page=200 || 200 | {"result": [{"id": "s", "content": "\"new\""}]}
        DELETE /zones/z/dns_records/r || 200 |
        GET /zones/z/dns_records?type=TXT&name=_acme-challenge.a.b.com&per_page=200 || 200 | {"result": [{"id": "s", "content": "\"new\""}]}
        DELETE /zones/z/dns_records/s || 404 |"#;
    play(Account::Cloudflare { token: token(), zone_token: None }, "Bearer hunter2", script).await.unwrap();
}

#[tokio::test]
async fn digital_ocean_searches_full_names_and_writes_relative_ones() {
    let script = r#"
        GET /domains/a.b.com || 404 |
        GET /domains/b.com || 200 | {"domain": {"name": "b.com"}}
        GET /domains/b.com/records?type=TXT&name=_acme-challenge.a.b.com&per_page=200 || 200 | {"domain_records": []}
        POST /domains/b.com/records | "name":"_acme-challenge.a" | 201 |
        GET /domains/b.com/records?type=TXT&name=_acme-challenge.a.b.com&per_page=200 || 200 | {"domain_records": [{"id": 7, "data": "new"}]}
        DELETE /domains/b.com/records/7 || 204 |"#;
    play(Account::DigitalOcean(token()), "Bearer hunter2", script).await.unwrap();
}

#[tokio::test]
async fn hetzner_creates_a_missing_set() {
    let script = r#"
        GET /zones?name=a.b.com || 200 | {"zones": []}
        GET /zones?name=b.com || 200 | {"zones": [{"id": 4}]}
        POST /zones/4/rrsets/_acme-challenge.a/TXT/actions/set_records || 404 |
        POST /zones/4/rrsets/_acme-challenge.a/TXT/actions/add_records | [{"value":"\"new\""}] | 201 |
        DELETE /zones/4/rrsets/_acme-challenge.a/TXT || 201 |"#;
    play(Account::Hetzner(token()), "Bearer hunter2", script).await.unwrap();
}

#[tokio::test]
async fn desec_uses_the_minimum_ttl_and_waits_when_throttled() {
    let script = r#"
        GET /domains/a.b.com/ || 200 | {"name": "a.b.com", "minimum_ttl": 900}
        PUT /domains/a.b.com/rrsets/ | "ttl":900 | 429 |
        PUT /domains/a.b.com/rrsets/ | "subname":"_acme-challenge" | 200 |
        PUT /domains/a.b.com/rrsets/ | "records":[] | 200 |"#;
    play(Account::Desec(token()), "Token hunter2", script).await.unwrap();
}

#[tokio::test]
async fn route53_skips_private_zones_and_deletes_the_current_records() {
    let script = r#"
        GET /2013-04-01/hostedzonesbyname?dnsname=a.b.com || 200 | <HostedZone><Id>/hostedzone/P</Id><Name>a.b.com.</Name><PrivateZone>true</PrivateZone></HostedZone>
        GET /2013-04-01/hostedzonesbyname?dnsname=b.com || 200 | <HostedZone><Id>/hostedzone/Z</Id><Name>b.com.</Name></HostedZone>
        POST /2013-04-01/hostedzone/Z/rrset | <Action>UPSERT</Action> | 400 | <Code>PriorRequestNotComplete</Code>
        POST /2013-04-01/hostedzone/Z/rrset | <Value>"new"</Value> | 200 |
        GET /2013-04-01/hostedzone/Z/rrset?maxitems=1&name=_acme-challenge.a.b.com&type=TXT || 200 | <ResourceRecordSet><Name>_acme-challenge.a.b.com.</Name><Type>TXT</Type></ResourceRecordSet>
        POST /2013-04-01/hostedzone/Z/rrset | DELETE</Action><ResourceRecordSet><Name>_acme-challenge.a.b.com. | 200 |"#;
    play(Account::Route53 { key_id: "AKID".into(), secret: token() }, "Credential=AKID/", script).await.unwrap();
}

#[tokio::test]
async fn every_provider_reads_a_record_set_and_a_missing_one() {
    let cloudflare = r#"
        GET /zones/z/dns_records?type=TXT&name=a.b.com&per_page=200 || 200 | {"result": [{"id": "r", "content": "\"x\""}]}
        GET /zones/z/dns_records?type=A&name=a.b.com&per_page=200 || 200 | {"result": []}"#;
    let digital_ocean = r#"
        GET /domains/z/records?type=TXT&name=a.b.com&per_page=200 || 200 | {"domain_records": [{"id": 7, "data": "x"}]}
        GET /domains/z/records?type=A&name=a.b.com&per_page=200 || 200 | {"domain_records": []}"#;
    let hetzner = r#"
        GET /zones/z/rrsets/a/TXT || 200 | {"rrset": {"records": [{"value": "\"x\""}]}}
        GET /zones/z/rrsets/a/A || 404 |"#;
    let desec = r#"
        GET /domains/z/rrsets/a/TXT/ || 200 | {"records": ["\"x\""]}
        GET /domains/z/rrsets/a/A/ || 404 |"#;
    let route53 = r#"
        GET /2013-04-01/hostedzone/z/rrset?maxitems=1&name=a.b.com&type=TXT || 200 | <ResourceRecordSet><Name>a.b.com.</Name><Type>TXT</Type><Value>&quot;x&quot;</Value></ResourceRecordSet>
        GET /2013-04-01/hostedzone/z/rrset?maxitems=1&name=a.b.com&type=A || 200 | <ResourceRecordSet><Name>c.b.com.</Name><Type>A</Type><Value>192.0.2.1</Value></ResourceRecordSet>"#;
    let power_dns = r#"
        GET /api/v1/servers/s/zones/z?rrset_name=a.b.com.&rrset_type=TXT || 200 | {"rrsets": [{"name": "a.b.com.", "type": "TXT", "records": [{"content": "\"x\""}, {"content": "y", "disabled": true}]}]}
        GET /api/v1/servers/s/zones/z?rrset_name=a.b.com.&rrset_type=A || 200 | {"rrsets": [{"name": "c.b.com.", "type": "A", "records": [{"content": "192.0.2.1"}]}]}"#;
    let zone = Zone { name: "b.com".into(), id: "z".into(), ttl: TTL };
    for (account, script) in [
        (Account::Cloudflare { token: token(), zone_token: None }, cloudflare),
        (Account::DigitalOcean(token()), digital_ocean),
        (Account::Hetzner(token()), hetzner),
        (Account::Desec(token()), desec),
        (Account::Route53 { key_id: "AKID".into(), secret: token() }, route53),
        (Account::PowerDns { token: token(), server: "s".into() }, power_dns),
    ] {
        let (api, _) = serve(account, "", script).await;
        assert_eq!(api.read(&zone, "a.b.com", "TXT").await.unwrap(), ["x"], "{script}");
        assert!(api.read(&zone, "a.b.com", "A").await.unwrap().is_empty(), "{script}");
    }
}

#[test]
fn signature_matches_that_of_botocore() {
    let request =
        http::Request::post("https://route53.amazonaws.com/2013-04-01/hostedzone/Z/rrset?maxitems=1&name=_a.b.com");
    let header = route53::authorization(&request, "<a/>", ("AKID", "hunter2"), "20260102T030405Z").unwrap();
    assert!(header.ends_with("2e19d389929104383b6ee5d5db75654e21eff00c93f196c67de46a002e41562f"), "{header}");
}

#[tokio::test]
async fn acme_dns_uses_only_the_registration_of_the_name() {
    let account = |name: &str| {
        Account::AcmeDns(
            [(name.into(), Registration { username: "u".into(), password: token(), subdomain: "s".into() })].into(),
        )
    };
    play(account("a.b.com"), "hunter2", r#"POST /update | {"subdomain":"s","txt":"new"} | 200 |"#).await.unwrap();
    assert!(matches!(play(account("b.com"), "", "").await, Err(ApiError::NoRegistration(_))));
}

#[tokio::test]
async fn refusal_has_the_reason_but_not_the_token() {
    let script = r#"GET /domains/a.b.com/ || 401 | {"detail": "hunter2 has expired"}"#;
    let error = play(Account::Desec(token()), "", script).await.unwrap_err().to_string();
    assert!(error.contains("401 Unauthorized ((redacted) has expired)"), "{error}");
}
