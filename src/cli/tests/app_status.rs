//! Tests how the `apps` commands wait for an application.

use super::*;
use serde_json::json;

const CREATE: &str = "--force apps create wiki --domain wiki.example.com --target nas:80";

/// Returns a server whose certificate step moves to the next state with each request for the status.
fn progressing(states: &'static [(&'static str, &'static str)]) -> Fake {
    let states = Mutex::new(states.iter());
    Fake::new(move |request| {
        let url = "https://wiki.example.com/";
        if request.line.ends_with("/status") {
            let (overall, state) = states.lock().unwrap().next().unwrap();
            let steps = json!([
                {"kind": "dns", "state": "done", "message": "Found."},
                {"kind": "certificate", "state": state, "message": "Open port 443."},
            ]);
            return (200, json!({"state": overall, "url": url, "steps": steps}).to_string());
        }
        let app = json!({
            "id": "1", "name": "wiki", "url": url, "domain": "wiki.example.com", "title": "", "targets": [], "https": false,
            "tlsServerName": "", "tlsCa": "", "tlsSkipVerify": false, "hostHeader": "", "healthPath": "",
            "publicPaths": [], "contact": "", "allow": [], "createdAt": "",
        });
        let result = json!({"app": app, "grant": "", "gains": [], "losses": [], "policyVersion": "1", "warnings": []});
        (200, result.to_string())
    })
}

#[test]
fn create_reports_each_step_once_until_ready() {
    let output = call(CREATE).at(&progressing(&[("waiting", "waiting"), ("ready", "done")]));
    let expected = "DNS          done     Found.\nCertificate  waiting  Open port 443.\n\
                    Certificate  done     Open port 443.\nhttps://wiki.example.com/ is ready.\n";
    assert!(output.code == 0 && output.err.ends_with(expected), "{output:?}");
}

#[test]
fn create_omits_a_failure_that_passes() {
    let output = call(CREATE).at(&progressing(&[("failed", "failed"), ("ready", "done")]));
    assert!(output.code == 0 && !output.err.contains("failed"), "{output:?}");
}

#[test]
fn create_fails_with_the_fix() {
    let output = call(&format!("{CREATE} --wait 1ms")).at(&progressing(&[("failed", "failed"); 2]));
    assert!(output.out.starts_with("Application wiki created"), "{output:?}");
    assert!(output.err.contains("Certificate  failed   Open port 443."), "{output:?}");
    assert!(output.code == 1 && output.err.contains("saved, but not ready"), "{output:?}");
}

#[test]
fn revoking_access_does_not_depend_on_the_status() {
    for line in [format!("{CREATE} --wait 0"), "--force apps update wiki --disallow ann@".into()] {
        let fake = progressing(&[]);
        assert_eq!(call(&line).at(&fake).code, 0, "{line}");
        assert!(fake.lines().iter().all(|request| request.starts_with("POST ")), "{line}");
    }
}
