use super::update::load_and_publish;
use super::*;
use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use std::sync::{Arc, Mutex};
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

const JSON: &str = r#"{"Regions": {
    "1": {"RegionID": 1, "RegionCode": "nyc", "RegionName": "New York", "Latitude": 40.7, "SomethingNew": [1],
          "Nodes": [{"Name": "1a", "RegionID": 1, "HostName": "derp1.example.com", "IPv4": "192.0.2.1", "IPv6": "none",
                     "CanPort80": true, "STUNTestIP": "192.0.2.3"}]},
    "2": {"RegionID": 2, "RegionCode": "sfo", "RegionName": "San Francisco",
          "Nodes": [{"Name": "2a", "RegionID": 2, "HostName": "derp2.example.com"}]}
}}"#;

/// The example from Headscale's documentation.
const YAML: &str = r#"
regions:
  900:
    regionid: 900
    regioncode: custom
    regionname: My Region
    nodes:
      - name: 900a
        regionid: 900
        hostname: myderp.example.com
        ipv4: 198.51.100.1
        ipv6: 2001:db8::1
        stunport: -1
        stunonly: false
        derpport: 8443
  1: null
"#;

fn file(dir: &tempfile::TempDir, name: &str, text: &str) -> PathBuf {
    let path = dir.path().join(name);
    std::fs::write(&path, text).unwrap();
    path
}

fn regions(map: &DerpMap) -> Vec<u32> {
    map.regions.keys().copied().collect()
}

/// A server whose response can be changed.
struct Server {
    url: String,
    response: Arc<Mutex<(StatusCode, String)>>,
    _serving: AbortOnDropHandle<()>,
}

impl Server {
    async fn start(response: &str) -> Self {
        let response = Arc::new(Mutex::new((StatusCode::OK, response.to_owned())));
        let shared = response.clone();
        let router = Router::new().route("/map", get(move || async move { shared.lock().unwrap().clone() }));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/map", listener.local_addr().unwrap());
        let serving = tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        Self { url, response, _serving: AbortOnDropHandle::new(serving) }
    }

    fn set(&self, status: StatusCode, text: &str) {
        *self.response.lock().unwrap() = (status, text.to_owned());
    }
}

#[tokio::test]
async fn files_override_urls_and_null_removes_region() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(JSON).await;
    let paths = vec![file(&dir, "derp.yaml", YAML)];
    let mut loader = MapLoader::new(MapSources { urls: vec![server.url.clone()], paths });
    let loaded = loader.load().await;
    assert_eq!(loaded.failed, []);
    assert_eq!(regions(&loaded.map), [2, 900]);
    let region = &loaded.map.regions[&900];
    assert_eq!((region.region_code.as_str(), region.region_name.as_str()), ("custom", "My Region"));
    let node = &region.nodes[0];
    assert_eq!((node.name.as_str(), node.host_name.as_str()), ("900a", "myderp.example.com"));
    assert_eq!((node.ipv4.as_str(), node.ipv6.as_str()), ("198.51.100.1", "2001:db8::1"));
    assert_eq!((node.stun_port, node.derp_port, node.region_id), (-1, 8443, 900));
}

#[test]
fn field_names_ignore_case_and_unknown_keys() {
    let json = parse::json(JSON.as_bytes()).unwrap();
    assert_eq!(parse::yaml(JSON).unwrap(), json);
    assert_eq!(parse::json(JSON.to_lowercase().as_bytes()).unwrap().regions.len(), 2);
    let region = json.regions[&1].as_ref().unwrap();
    assert_eq!(region.latitude, 40.7);
    assert!(region.nodes[0].can_port_80);
    assert!(parse::yaml("omitDefaultRegions: true").unwrap().omit_default_regions);
    for nothing in ["", "# nothing\n", "{}", "regions:\n"] {
        assert_eq!(parse::yaml(nothing).unwrap(), ParsedMap::default(), "{nothing:?}");
    }
}

#[test]
fn ambiguous_yaml_scalars_stay_strings() {
    let part = parse::yaml("regions: {900: {regioncode: no, nodes: [{name: 900, hostname: h}]}}").unwrap();
    let region = part.regions[&900].as_ref().unwrap();
    assert_eq!((region.region_code.as_str(), region.nodes[0].name.as_str()), ("no", "900"));
}

#[test]
fn integers_may_be_quoted_or_empty() {
    let part =
        parse::yaml("regions: {9: {regionid: '9', nodes: [{hostname: h, derpport: 8443.0, stunport: null}]}}").unwrap();
    let node = &part.regions[&9].as_ref().unwrap().nodes[0];
    assert_eq!((node.derp_port, node.stun_port, part.mistakes.len()), (8443, 0, 0));
}

#[test]
fn invalid_maps_have_specific_errors() {
    let node = |extra: &str| format!("regions: {{900: {{nodes: [{{name: n, hostname: h, {extra}}}]}}}}");
    let cases = [
        ("regions: {0: {}}".to_owned(), r#"region "0": ID must be a positive integer"#),
        ("regions: {x: null}".into(), r#"region "x""#),
        ("regions: {900: {}}".into(), "region 900 has no nodes"),
        ("regions: {900: {regionid: 901, nodes: [{hostname: h}]}}".into(), "RegionID 901 does not match"),
        ("regions: {900: {nodes: [{name: n}]}}".into(), "hostname is required"),
        (node("regionid: 1"), "does not match the enclosing region"),
        (node("ipv4: 1.2.3"), r#"invalid IPv4 "1.2.3""#),
        (node("ipv6: 1.2.3.4"), r#"invalid IPv6 "1.2.3.4""#),
        (node("stunport: -2"), "invalid STUNPort -2"),
        (node("derpport: 70000"), "invalid DERPPort 70000"),
        (node("derpport: abc"), r#"derpport "abc": must be a whole number"#),
        (node("stunonly: maybe"), "not a DERP map"),
        ("regions: [".into(), "not a YAML DERP map"),
        ("// Ours\n{".into(), "not a JSON DERP map"),
        ("plain text".into(), "must be a YAML map"),
    ];
    for (text, expected) in cases {
        let error = check_map(&text).unwrap_err().to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn errors_do_not_quote_wrong_files() {
    for text in ["hunter2", "- hunter2", "[Interface]\nPrivateKey = hunter2\n", "regions: {9: {regioncode: [hunter2]}}"]
    {
        let error = check_map(text).unwrap_err().to_string();
        assert!(!error.contains("hunter2"), "{error}");
    }
}

#[tokio::test]
async fn node_names_may_repeat_or_be_missing() {
    let dir = tempfile::tempdir().unwrap();
    let text =
        "regions: {901: {nodes: [{name: 1, hostname: a}]}, 902: {nodes: [{name: 1, hostname: b}, {hostname: c}]}}";
    check_map(text).unwrap();
    let two = file(&dir, "two.yaml", "regions: {903: {nodes: [{name: 1, stunonly: true, ipv4: 192.0.2.1}]}}");
    let mut loader = MapLoader::new(MapSources { urls: vec![], paths: vec![file(&dir, "one.yaml", text), two] });
    let loaded = loader.load().await;
    assert_eq!((regions(&loaded.map), loaded.failed, loader.warnings().count()), (vec![901, 902, 903], vec![], 0));
    assert_eq!(loaded.map.regions[&902].nodes[1].name, "902");
}

#[tokio::test]
async fn mistakes_are_repaired_and_reported() {
    let dir = tempfile::tempdir().unwrap();
    let text = "regions:\n  901: {regionid: 900, nodes: [{name: a, regionid: 900, hostname: h, ipv4: h, ipv6: x, stunport: -2}]}\n  \
                902: {nodes: [{name: b}]}\n";
    let path = file(&dir, "derp.yaml", text);
    let mut loader = MapLoader::new(MapSources { urls: vec![], paths: vec![path.clone()] });
    let loaded = loader.load().await;
    assert_eq!((regions(&loaded.map), loaded.failed), (vec![901], vec![]));
    let region = &loaded.map.regions[&901];
    let node = &region.nodes[0];
    assert_eq!((region.region_id, node.region_id, node.stun_port), (901, 901, -1));
    assert_eq!((node.ipv4.as_str(), node.ipv6.as_str()), ("none", "none"));
    let warning = loader.warnings().next().unwrap();
    assert!(
        warning.contains("node \"a\": RegionID 900 does not match") && warning.ends_with("; and 2 more"),
        "{warning}"
    );

    std::fs::write(&path, "regions: {901: {nodes: [{name: a}]}}").unwrap();
    let unusable = loader.load().await;
    assert_eq!(unusable.map, loaded.map, "the last valid map stays in effect");
    assert!(unusable.failed[0].reason.contains("hostname is required"), "{}", unusable.failed[0]);
}

#[tokio::test]
async fn failed_source_keeps_last_valid_regions() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(JSON).await;
    let path = file(&dir, "derp.yaml", YAML);
    let mut loader = MapLoader::new(MapSources { urls: vec![server.url.clone()], paths: vec![path.clone()] });
    let (publish, map) = watch::channel(Arc::new(loader.load().await.map));

    server.set(StatusCode::INTERNAL_SERVER_ERROR, "broken");
    std::fs::write(&path, YAML.replace("900", "910")).unwrap();
    assert!(!load_and_publish(&mut loader, &publish).await);
    assert_eq!(regions(&map.borrow()), [2, 910], "the file should be reloaded and the URL's regions kept");
    let failed = loader.load().await.failed;
    assert!(failed[0].to_string().contains(&server.url), "{}", failed[0]);
    assert!(failed[0].to_string().contains("500 Internal Server Error (broken)"), "{}", failed[0]);

    server.set(StatusCode::OK, "{ not JSON");
    assert!(!load_and_publish(&mut loader, &publish).await);
    assert_eq!(regions(&map.borrow()), [2, 910]);

    server.set(StatusCode::OK, r#"{"Regions":{}}"#);
    assert!(load_and_publish(&mut loader, &publish).await);
    assert_eq!(regions(&map.borrow()), [910]);
}

#[tokio::test]
async fn unreachable_url_uses_cache_after_restart() {
    let dir = tempfile::tempdir().unwrap();
    let cache_file = dir.path().join("derp-maps.json");
    let server = Server::start(JSON).await;
    let start = |url: &str| {
        MapLoader::new(MapSources { urls: vec![url.to_owned()], paths: vec![] }).remembering(cache_file.clone())
    };
    assert_eq!(regions(&start(&server.url).load().await.map), [1, 2]);
    assert!(!std::fs::read_to_string(&cache_file).unwrap().contains(&server.url), "a URL can contain a token");

    server.set(StatusCode::BAD_GATEWAY, "upstream is down");
    let loaded = start(&server.url).load().await;
    assert_eq!((regions(&loaded.map), loaded.failed.len()), (vec![1, 2], 1));

    // The cache drops maps from URLs that are no longer configured.
    let other = Server::start(r#"{"Regions":{}}"#).await;
    assert!(start(&other.url).load().await.map.regions.is_empty());
    assert!(start(&server.url).load().await.map.regions.is_empty());
    std::fs::write(&cache_file, serde_json::json!({&server.url: JSON}).to_string()).unwrap();
    assert_eq!(regions(&start(&server.url).load().await.map), [1, 2], "the cache of 0.5.0 should be used");
    assert!(!std::fs::read_to_string(&cache_file).unwrap().contains(&server.url));
    std::fs::write(&cache_file, "{ half").unwrap();
    assert!(start(&server.url).load().await.map.regions.is_empty(), "a corrupt cache should be ignored");
}

#[tokio::test]
async fn map_is_reloaded_periodically() {
    let server = Server::start(JSON).await;
    let mut loader = MapLoader::new(MapSources { urls: vec![server.url.clone()], paths: vec![] });
    let (publish, mut map) = watch::channel(Arc::new(loader.load().await.map));
    let updating = tokio::spawn(keep_current(loader, Some(Duration::from_millis(20)), true, publish));
    server.set(StatusCode::OK, r#"{"Regions":{}}"#);
    let emptied = map.wait_for(|map| map.regions.is_empty());
    tokio::time::timeout(Duration::from_secs(10), emptied).await.unwrap().unwrap();
    drop(map);
    tokio::time::timeout(Duration::from_secs(10), updating).await.unwrap().unwrap();
}

#[tokio::test]
async fn unreadable_new_source_never_empties_the_map() {
    let loader = |server: &Server| MapLoader::new(MapSources { urls: vec![server.url.clone()], paths: vec![] });
    let (old, new) = (Server::start(JSON).await, Server::start(JSON).await);
    let (publish, map) = watch::channel(Arc::new(loader(&old).load().await.map));
    let mut loader = loader(&new);
    new.set(StatusCode::NOT_FOUND, "");
    assert!(!load_and_publish(&mut loader, &publish).await);
    assert_eq!(regions(&map.borrow()), [1, 2]);
    new.set(StatusCode::OK, r#"{"Regions":{}}"#);
    assert!(load_and_publish(&mut loader, &publish).await);
    assert!(map.borrow().regions.is_empty(), "a valid map may be empty");
}

#[tokio::test]
async fn fetch_errors_include_the_cause() {
    let server = Server::start(JSON).await;
    let http = HttpClient::new(RequestLimits { body: 100, ..FETCH });
    let error = async |url: &str| http.get(url).await.unwrap_err().to_string();
    assert!(error("ftp://example.com").await.contains("http://"));
    assert!(error(":").await.contains("must start with http://"));
    assert!(error("http://a b").await.contains("not a URL"));
    assert!(error(&server.url).await.contains("100 bytes"));
    assert!(error("http://127.0.0.1:1/").await.contains("connecting"));
    assert!(error(&server.url.replace("http:", "https:")).await.contains("TLS"));
    server.set(StatusCode::NOT_FOUND, "");
    assert!(error(&server.url).await.contains("404"));
}

#[tokio::test]
async fn https_source_with_known_ca_is_trusted() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("cert.pem");
    let certificate = crate::Certificate::load_or_make(&path, "127.0.0.1").unwrap();
    let relay = crate::tests::relay_for_tests(crate::admit_all());
    let router = Router::new().route("/map", get(|| async { JSON }));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}/map", listener.local_addr().unwrap());
    let serving = crate::serve_relay(
        listener,
        certificate.server_config().unwrap(),
        relay,
        router,
        Arc::default(),
        Default::default(),
    );
    let _serving = AbortOnDropHandle::new(tokio::spawn(serving));

    let roots = quorumscale_util::tls::TrustStore::with_file(&path).unwrap();
    let mut loader = MapLoader::with_http(
        MapSources { urls: vec![url.clone()], paths: vec![] },
        HttpClient::with_roots(roots, FETCH),
    );
    let loaded = loader.load().await;
    assert_eq!(loaded.failed, []);
    assert_eq!(regions(&loaded.map), [1, 2]);

    let untrusted = MapLoader::new(MapSources { urls: vec![url], paths: vec![] }).load().await;
    assert!(untrusted.failed[0].reason.contains("TLS"), "{}", untrusted.failed[0]);
}
