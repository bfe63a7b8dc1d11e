//! Plays each provider's side of an exchange, as its API reference describes it. The end-to-end tests run PowerDNS.

use super::*;
use std::sync::{Arc, Mutex};

type Script = Arc<Mutex<std::str::Lines<'static>>>;

/// Starts a provider. Each line of `script` has a request, a part of its body, and the response. Its status
/// may be followed by the value of `Retry-After`.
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
        let (status, delay) = status.split_once(' ').unwrap_or((status, ""));
        (status.parse::<http::StatusCode>().unwrap(), [("retry-after", delay)], response)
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

fn zone() -> Zone {
    Zone { name: "b.com".into(), id: "z".into(), ttl: TTL }
}

fn power_dns_account() -> Account {
    Account::PowerDns { token: token(), server: "s".into() }
}

fn route53_account() -> Account {
    Account::Route53 { key_id: "AKID".into(), secret: token() }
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
        POST /2013-04-01/hostedzone/Z/rrset | <Action>UPSERT</Action> | 400 | <Code>NotKnownYet</Code>
        POST /2013-04-01/hostedzone/Z/rrset | <Value>"new"</Value> | 200 |
        GET /2013-04-01/hostedzone/Z/rrset?maxitems=1&name=_acme-challenge.a.b.com&type=TXT || 200 | <ResourceRecordSet><Name>_acme-challenge.a.b.com.</Name><Type>TXT</Type></ResourceRecordSet>
        POST /2013-04-01/hostedzone/Z/rrset | DELETE</Action><ResourceRecordSet><Name>_acme-challenge.a.b.com. | 200 |"#;
    play(route53_account(), "Credential=AKID/", script).await.unwrap();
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
    let zone = zone();
    for (account, script) in [
        (Account::Cloudflare { token: token(), zone_token: None }, cloudflare),
        (Account::DigitalOcean(token()), digital_ocean),
        (Account::Hetzner(token()), hetzner),
        (Account::Desec(token()), desec),
        (route53_account(), route53),
        (power_dns_account(), power_dns),
    ] {
        let (api, _) = serve(account, "", script).await;
        assert_eq!(api.read(&zone, "a.b.com", "TXT").await.unwrap().values, ["x"], "{script}");
        assert!(api.read(&zone, "a.b.com", "A").await.unwrap().values.is_empty(), "{script}");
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
async fn refusal_has_the_remedy_and_then_the_reason_but_not_the_token() {
    for (script, remedy, reason) in [
        (r#"GET /domains/a.b.com/ || 401 | {"detail": "hunter2 has expired"}"#, "check the", "(redacted) has expired"),
        (r#"GET /domains/a.b.com/ || 400 | [{"ttl": ["Too small."]}]"#, "check the", "Too small."),
        ("GET /domains/a.b.com/ || 402 | Pay first", "check the", "402 Payment Required: Pay first"),
        ("GET /domains/a.b.com/ || 200 | <html><title>Log in</title></html>", "check the DNS", "200 OK: Log in"),
        (r#"GET /domains/a.b.com/ || 200 | {"success": false, "errors": [{"message": "No"}]}"#, "check the", "No"),
    ] {
        let error = play(Account::Desec(token()), "", script).await.unwrap_err().to_string();
        assert!(error.starts_with(remedy) && error.contains(reason), "{error}");
    }
}

#[tokio::test]
async fn unknown_refusal_is_repeated_for_a_bounded_time_and_then_reported() {
    let line = "GET /2013-04-01/hostedzonesbyname?dnsname=a.b.com || 400 | <Code>New</Code><Message>Why</Message>\n";
    let (api, lines) = serve(route53_account(), "", line.repeat(5).leak()).await;
    let error = api.zone_of("a.b.com").await.unwrap_err().to_string();
    assert!(error.contains("400 Bad Request: New: Why"), "{error}");
    assert_eq!(lines.lock().unwrap().next(), None);
}

#[tokio::test]
async fn long_retry_after_holds_back_every_request_of_the_account() {
    for (status, seconds) in [(429, 1800), (429, 80_000), (503, 600)] {
        let script = format!(
            r#"GET /domains/a.b.com/ || {status} {seconds} | {{"detail": "Request was throttled."}}
               GET /domains/a.b.com/ || 200 | {{"name": "a.b.com"}}"#
        );
        let (api, lines) = serve(Account::Desec(token()), "", script.leak()).await;
        let first = api.zone_of("a.b.com").await.unwrap_err();
        let second = api.clone().read(&zone(), "c.b.com", "A").await.unwrap_err();
        assert!((seconds - 30..=seconds).contains(&second.retry_after().as_secs()), "{second:?}");
        let text = first.to_string();
        assert!(text.starts_with("wait until 2") && text.contains("Request was throttled."), "{text}");
        assert_eq!(text, second.to_string());

        let other = Api { account: Account::Desec(Secret::Text(Sensitive::new("another".into()))), ..api };
        other.zone_of("a.b.com").await.unwrap();
        assert_eq!(lines.lock().unwrap().next(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn throttling_without_a_delay_backs_off_until_a_success() {
    let throttle = throttle::Throttle::of(&http::Uri::from_static("https://provider.invalid"), "");
    let pause = || throttle.pause(Duration::ZERO, String::new()).retry_after();
    for seconds in [5, 10, 20] {
        assert_eq!([pause(), pause()], [Duration::from_secs(seconds); 2]);
        tokio::time::sleep(Duration::from_secs(seconds)).await;
    }
    throttle.relax();
    assert_eq!(pause(), Duration::from_secs(5));
}

#[tokio::test]
async fn every_provider_notices_and_replaces_another_ttl() {
    // Each script has the response to a read, with a placeholder for the TTL, and then the requests of the change.
    let cloudflare = r#"GET /zones/z/dns_records?type=A&name=a.b.com&per_page=200 || 200 | {"result": [{"id": "r", "content": "192.0.2.1", "ttl": $}]}
        READ
        PATCH /zones/z/dns_records/r | "ttl":60 | 200 |"#;
    let digital_ocean = r#"GET /domains/z/records?type=A&name=a.b.com&per_page=200 || 200 | {"domain_records": [{"id": 7, "data": "192.0.2.1", "ttl": $}]}
        READ
        PATCH /domains/z/records/7 | "ttl":60 | 200 |"#;
    let hetzner = r#"GET /zones/z/rrsets/a/A || 200 | {"rrset": {"ttl": $, "records": [{"value": "192.0.2.1"}]}}
        POST /zones/z/rrsets/a/A/actions/set_records | 192.0.2.1 | 201 |
        READ
        POST /zones/z/rrsets/a/A/actions/change_ttl | "ttl":60 | 201 |"#;
    let desec = r#"GET /domains/z/rrsets/a/A/ || 200 | {"ttl": $, "records": ["192.0.2.1"]}
        PUT /domains/z/rrsets/ | "ttl":60 | 200 |"#;
    let route53 = r#"GET /2013-04-01/hostedzone/z/rrset?maxitems=1&name=a.b.com&type=A || 200 | <ResourceRecordSet><Name>a.b.com.</Name><Type>A</Type><TTL>$</TTL><Value>192.0.2.1</Value></ResourceRecordSet>
        POST /2013-04-01/hostedzone/z/rrset | <TTL>60</TTL> | 200 |"#;
    let power_dns = r#"GET /api/v1/servers/s/zones/z?rrset_name=a.b.com.&rrset_type=A || 200 | {"rrsets": [{"name": "a.b.com.", "type": "A", "ttl": $, "records": [{"content": "192.0.2.1"}]}]}
        PATCH /api/v1/servers/s/zones/z | "ttl":60 | 204 |
        GET /api/v1/servers/s/zones/z?rrset_name=b.com.&rrset_type=SOA || 200 | {"soa_edit_api": "DEFAULT", "rrsets": []}
        PUT /api/v1/servers/s/zones/z/notify || 200 |"#;
    for (account, script) in [
        (Account::Cloudflare { token: token(), zone_token: None }, cloudflare),
        (Account::DigitalOcean(token()), digital_ocean),
        (Account::Hetzner(token()), hetzner),
        (Account::Desec(token()), desec),
        (route53_account(), route53),
        (power_dns_account(), power_dns),
    ] {
        let (read, change) = script.split_once('\n').unwrap();
        let [ours, other] = ["60", "3600"].map(|ttl| read.replace('$', ttl));
        let (api, lines) =
            serve(account, "", [ours, other.clone(), change.replace("READ", &other)].join("\n").leak()).await;
        for has_drifted in [false, true] {
            assert_eq!(api.read(&zone(), "a.b.com", "A").await.unwrap().has_drifted, has_drifted, "{script}");
        }
        api.replace(&zone(), &RecordSet { name: "a.b.com", kind: "A", values: &["192.0.2.1".into()] }).await.unwrap();
        assert_eq!(lines.lock().unwrap().next(), None);
    }
}

#[tokio::test]
async fn unreadable_records_are_not_taken_for_none() {
    let alias = "GET /2013-04-01/hostedzone/z/rrset?maxitems=1&name=a.b.com&type=A || 200 | <ResourceRecordSet><Name>a.b.com.</Name><Type>A</Type><AliasTarget><DNSName>lb.b.com.</DNSName></AliasTarget></ResourceRecordSet>";
    let (api, _) = serve(route53_account(), "", alias).await;
    assert_eq!(api.read(&zone(), "a.b.com", "A").await.unwrap().values, ["lb.b.com."]);
    for body in ["", "{}", "<html></html>"] {
        let script = format!("GET /api/v1/servers/s/zones/z?rrset_name=a.b.com.&rrset_type=A || 200 | {body}");
        let (api, _) = serve(power_dns_account(), "", script.leak()).await;
        assert!(matches!(api.read(&zone(), "a.b.com", "A").await, Err(ApiError::Unexpected(_))), "{body}");
    }
}
