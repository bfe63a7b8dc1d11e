//! Shows that a command applies a global flag, or else rejects it.

use crate::cli::CATALOG;
use crate::cli::applicability::{ONE_FORMAT, WITHOUT_SERVER, check, is_among};
use crate::cli::args::Globals;
use crate::cli::tests::hostile::{commands, response};
use crate::cli::tests::{Fake, call};
use serde_json::Value;

#[test]
fn examples_print_json_and_use_the_given_server() {
    let fake = Fake::new(|request| (200, response(&request.line).unwrap_or_default().to_string()));
    let mut faults = Vec::new();
    for words in commands() {
        let before = fake.requests().len();
        let line = format!("--force -o json --server {} --api-key k", fake.url);
        let output = words.iter().fold(call(&line), |call, word| call.arg(word)).run();
        // As in Headscale, the policy is printed as it is stored, because it is HuJSON.
        let is_policy = words.join(" ").starts_with("policy get");
        let is_json = output.out.is_empty() || is_policy || serde_json::from_str::<Value>(&output.out).is_ok();
        if !is_json || output.code == 0 && fake.requests().len() == before {
            faults.push(format!("{words:?}: {output:?}"));
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
}

#[test]
fn commands_without_a_server_reject_the_flags_that_select_one() {
    let paths: Vec<_> = super::leaves(&(CATALOG.declare)(), "").into_iter().map(|(path, _)| path).collect();
    for name in WITHOUT_SERVER.into_iter().chain(ONE_FORMAT) {
        assert!(paths.iter().any(|path| is_among(path, &[name])), "{name} is not a command");
    }
    let remote = Globals { server: Some("https://vpn.example.com".into()), ..Globals::default() };
    assert!(check("cluster recover", &remote).is_err() && check("cluster status", &remote).is_ok());
    for (line, flag) in [
        ("backups inspect missing --server https://vpn.example.com", "--server"),
        ("version --api-key k", "--api-key"),
        ("recordings ls --tailnet lab", "--tailnet"),
        ("generate config -o json", "--output"),
        ("completion bash -o yaml", "--output"),
    ] {
        let output = call(line).run();
        assert!(output.code == 1 && output.err.contains(&format!("remove {flag}")), "{line}: {output:?}");
    }
}

#[test]
fn api_key_is_never_replaced_with_the_sockets_permissions() {
    let fake = Fake::responding(200, "{}");
    let output = call("users create alice --api-key k").at(&fake);
    assert!(output.err.contains("add --server") && fake.requests().is_empty(), "{output:?}");
}

#[test]
fn checks_print_json() {
    let fake = Fake::responding(200, "{}");
    let file = fake.path().join("policy.hujson");
    std::fs::write(&file, r#"{"acls": []}"#).unwrap();
    for (line, field) in [("check policy", "valid"), ("policy check", "valid"), ("policy set", "updated")] {
        let output = call(&format!("{line} -o json -f {}", file.display())).at(&fake);
        assert_eq!(serde_json::from_str::<Value>(&output.out).unwrap_or_default()[field], true, "{line}: {output:?}");
    }
}
