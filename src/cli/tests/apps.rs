//! Tests the requests and the output of the `apps` commands.

use super::*;
use serde_json::{Value, json};

const SECRET: &str = "hskey-app-0123456789ab-secret";

fn server() -> Fake {
    Fake::new(|request| {
        let app = json!({
            "id": "1", "name": "wiki", "url": "https://wiki.example.com/", "domain": "wiki.example.com", "title": "",
            "targets": [], "https": false, "tlsServerName": "", "tlsCa": "", "tlsSkipVerify": false, "hostHeader": "",
            "healthPath": "", "publicPaths": ["/api/hooks"], "contact": "", "allow": ["group:staff"], "createdAt": "",
        });
        let token = |id: &str, app: &str| {
            json!({
                "id": id, "app": app, "userId": "3", "user": "gail", "description": "",
                "createdAt": "2027-01-01T00:00:00Z", "expiresAt": "2099-01-01T00:00:00Z",
            })
        };
        let body = match request.line.replacen("/api/v1", "", 1).as_str() {
            "GET /apps" => json!({"apps": [app]}),
            "GET /apps/wiki" => json!({ "app": app }),
            "GET /apps/wiki/access" => {
                json!({"users": [{"id": "3", "name": "gail", "email": "", "guest": true, "via": ["group:staff"]}]})
            }
            "POST /apps" | "POST /apps/wiki" => json!({
                "app": app, "grant": "", "gains": ["gail"], "losses": ["bob"], "policyVersion": "7", "warnings": [],
            }),
            "GET /app-tokens" => json!({"tokens": [token("0123456789ab", "wiki"), token("ba9876543210", "git")]}),
            "POST /app-tokens" => json!({"token": token("0123456789ab", "wiki"), "secret": SECRET}),
            _ => json!({}),
        };
        (200, body.to_string())
    })
}

fn bodies(fake: &Fake) -> Vec<Value> {
    fake.requests().iter().map(|request| serde_json::from_str(&request.body).unwrap()).collect()
}

#[test]
fn change_is_saved_only_as_previewed_and_confirmed() {
    for (answer, code, requests) in [("y\n", 0, 2), ("n\n", 1, 1)] {
        let fake = server();
        let output = call("apps update wiki --allow gail --disallow bob").with_input(answer).at(&fake);
        assert!(output.err.contains("These users gain access: gail\nThese users lose access: bob"), "{output:?}");
        let sent = bodies(&fake);
        assert_eq!((output.code, sent.len(), &sent[0]["dryRun"]), (code, requests, &json!(true)));
        for saved in &sent[1..] {
            assert_eq!((&saved["dryRun"], &saved["policyVersion"]), (&json!(false), &json!("7")));
            assert_eq!((&saved["allow"], &saved["disallow"]), (&json!(["gail"]), &json!(["bob"])));
        }
    }
}

#[test]
fn dry_run_shows_the_public_paths_and_saves_nothing() {
    let fake = server();
    let output = call("apps create wiki --domain wiki.example.com --target nas:80,nas2:80 --dry-run").at(&fake);
    assert!(output.out.contains("Anyone on the internet can open these paths: /api/hooks"), "{output:?}");
    let sent = bodies(&fake);
    assert_eq!((sent.len(), &sent[0]["dryRun"], &sent[0]["targets"]), (1, &json!(true), &json!(["nas:80", "nas2:80"])));
}

#[test]
fn update_leaves_other_options_unset() {
    let fake = server();
    assert_eq!(call("apps update wiki --title Notes").at(&fake).code, 0);
    let sent = bodies(&fake).remove(0);
    assert_eq!(sent["title"], "Notes");
    for field in ["domain", "targets", "https", "tlsSkipVerify", "publicPaths"] {
        assert!(sent[field].is_null(), "{field} in {sent}");
    }
}

#[test]
fn listings_show_who_has_access() {
    for (line, expected) in [
        ("apps list", ["https://wiki.example.com/", "group:staff"]),
        ("apps show wiki", ["Allowed:      group:staff", "Public paths: /api/hooks"]),
        ("apps access wiki", ["guest", "group:staff"]),
    ] {
        let output = call(line).at(&server());
        assert!(output.code == 0 && expected.iter().all(|text| output.out.contains(text)), "{line}: {output:?}");
    }
}

#[test]
fn deletion_needs_a_confirmation() {
    for (line, code) in [("apps delete wiki", 1), ("--force apps delete wiki", 0)] {
        let fake = server();
        assert_eq!(call(line).at(&fake).code, code, "{line}");
        assert_eq!(fake.lines().contains(&"DELETE /api/v1/apps/wiki".to_owned()), code == 0, "{line}");
    }
}

#[test]
fn token_is_printed_once_and_never_sent_in_a_url() {
    let fake = server();
    assert_eq!(call("apps tokens create wiki --user 3").at(&fake), prints(format!("{SECRET}\n")));
    let sent = bodies(&fake).remove(0);
    assert_eq!((&sent["app"], &sent["user"]), (&json!("wiki"), &json!("3")));

    let listed = call("apps tokens list app:wiki").at(&fake).out;
    assert!(listed.contains("0123456789ab") && !listed.contains("ba9876543210"), "{listed}");
    assert_eq!(call(&format!("apps tokens revoke {SECRET}")).at(&fake).code, 0);
    assert_eq!(fake.lines().pop().unwrap(), "DELETE /api/v1/app-tokens/0123456789ab");
}
