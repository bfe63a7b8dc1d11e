//! The console on a private address without a certificate from a CA.

use crate::support::eventually;
use crate::support::lan::{Lan, TIMEOUT};
use serde_json::Value;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn sessions_need_the_certificate_that_all_replicas_share() {
    let mut lan = Lan::new(None, "");
    lan.start().await;
    lan.add_host(20);
    let link = |replica| serde_json::from_str::<Value>(&lan.cli(replica, "console -o json")).expect("JSON");
    eventually("the replicas have the same certificate", TIMEOUT, || {
        let [first, second] = [1, 2].map(|replica| link(replica)["certificateFingerprint"].clone());
        first.is_string() && first == second
    })
    .await;

    let link = link(1);
    let invite: Value = serde_json::from_str(&lan.cli(1, "users invite bob -o json")).expect("JSON");
    assert_eq!(invite["certificateFingerprint"], link["certificateFingerprint"]);
    let (secure, _) = link["url"].as_str().and_then(|url| url.split_once("/console/")).expect("a URL");
    assert!(secure.starts_with("https://"), "{link}");
    let curl = |arguments: String| lan.shell(20, &format!("curl -sik --noproxy '*' {arguments}"));
    let sign_in =
        |url: &str| curl(format!("-H 'Origin: {url}' -d '{{\"key\":{}}}' {url}/api/v1/console/signin", link["key"]));
    let plain = secure.replace("https:", "http:");
    assert!(sign_in(&plain).starts_with("HTTP/1.1 403"));
    let response = sign_in(secure);
    let cookie =
        response.split_once("set-cookie: __Host-").and_then(|(_, rest)| rest.split_once(';')).expect(&response).0;
    assert!(curl(format!("-b '__Host-{cookie}' {secure}/api/v1/node")).starts_with("HTTP/1.1 200"));
    for url in [secure, &plain] {
        assert!(curl(format!("-b '{cookie}' {url}/api/v1/node")).starts_with("HTTP/1.1 401"), "{url}");
    }
    assert!(curl(format!("{plain}/health")).starts_with("HTTP/1.1 200"));
}
