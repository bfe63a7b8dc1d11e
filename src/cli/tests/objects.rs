//! Tests for the user, key, node, login and policy commands.

use super::*;

const ALICE: &str = r#"{"createdAt":"2026-11-24T07:48:58.828948997Z","displayName":"","email":"","id":"1","name":"alice","profilePicUrl":"","provider":"","providerId":""}"#;
const BOB: &str = r#"{"createdAt":"2026-11-24T07:48:59.289779731Z","displayName":"Bob B","email":"bob@example.com","id":"2","name":"bob","profilePicUrl":"","provider":"","providerId":""}"#;

fn users() -> Fake {
    Fake::new(|received| {
        let users = match received.line.split(['?', '&']).nth(1) {
            None => format!("{ALICE},{BOB}"),
            Some("name=bob" | "name=bob%40example.com" | "id=2" | "email=bob%40example.com") => BOB.into(),
            Some("name=both") => format!("{ALICE},{BOB}"),
            Some(_) => String::new(),
        };
        match received.line.split(' ').next() {
            Some("GET") => (200, format!(r#"{{"users":[{users}]}}"#)),
            Some("DELETE") => (200, "{}".into()),
            _ => (200, format!(r#"{{"user":{BOB}}}"#)),
        }
    })
}

#[test]
fn users_list_matches_headscale() {
    let table = "\
ID | Name  | Username | Email           | Created            
1  |       | alice    |                 | 2026-11-24 07:48:58
2  | Bob B | bob      | bob@example.com | 2026-11-24 07:48:59

";
    let bob = "\
ID | Name  | Username | Email           | Created            
2  | Bob B | bob      | bob@example.com | 2026-11-24 07:48:59

";
    let fake = users();
    for line in ["users list", "user ls", "users show"] {
        assert_eq!(call(line).at(&fake), prints(table), "{line}");
    }
    for line in ["users list --name bob", "users list -i 2 -n bob", "users list -e bob@example.com"] {
        assert_eq!(call(line).at(&fake), prints(bob), "{line}");
    }
    let nobody = call("users list --name nobody").at(&fake);
    assert_eq!(nobody, prints("ID | Name | Username | Email | Created\n\n"));
}

#[test]
fn users_list_supports_every_format() {
    let fake = users();
    let json = "[\n\t{\n\t\t\"createdAt\": \"2026-11-24T07:48:59.289779731Z\",\n\t\t\"displayName\": \"Bob B\",\n\t\t\"email\": \
                \"bob@example.com\",\n\t\t\"id\": \"2\",\n\t\t\"name\": \"bob\",\n\t\t\"profilePicUrl\": \"\",\n\t\t\"provider\": \
                \"\",\n\t\t\"providerId\": \"\"\n\t}\n]\n";
    assert_eq!(call("users list -i 2 -o json").at(&fake), prints(json));
    assert_eq!(call("users list -i 2 -o json-line").at(&fake), prints(format!("[{BOB}]\n")));
    let yaml = "- createdat: 2026-11-24T07:48:59.289779731Z\n  displayname: Bob B\n  email: bob@example.com\n  id: \"2\"\n  \
                name: bob\n  profilepicurl: \"\"\n  provider: \"\"\n  providerid: \"\"\n\n";
    assert_eq!(call("users list -i 2 -o yaml").at(&fake), prints(yaml));
    for name in ["", "text", "table", "human"] {
        assert_eq!(call("users list -o json -o").arg(name).at(&fake), call("users list").at(&fake), "{name:?}");
    }
}

#[test]
fn users_create_sends_all_fields() {
    let fake = users();
    let output =
        call("users create bob --email bob@example.com -p https://a/b.png --display-name").arg("Bob B").at(&fake);
    assert_eq!(output, prints("User created\n"));
    let received = fake.only_request();
    assert_eq!(received.line, "POST /api/v1/user");
    let body: serde_json::Value = serde_json::from_str(&received.body).unwrap();
    let expected = serde_json::json!({
        "name": "bob", "displayName": "Bob B", "email": "bob@example.com", "pictureUrl": "https://a/b.png"
    });
    assert_eq!(body, expected);
    assert_eq!(received.idempotency_key.unwrap().len(), 32);
}

#[test]
fn users_rename_accepts_id_or_name() {
    for line in ["users rename -i 2 -r a/b", "users rename -i bob -r a/b", "users mv --name bob --new-name a/b"] {
        let fake = users();
        assert_eq!(call(line).at(&fake), prints("User renamed\n"), "{line}");
        assert_eq!(fake.requests()[2].line, "POST /api/v1/user/2/rename/a%2Fb", "{line}");
    }
}

fn user_not_found(user: &str) -> Output {
    fails(&format!("looking up user {user}: user not found; run \"headscale users list\" to see all users"))
}

#[test]
fn unknown_user_error_names_user_and_next_step() {
    let fake = Fake::new(|received| match received.line.as_str() {
        line if line.starts_with("GET /api/v1/user?name=alcie&user=alcie") => (200, r#"{"users":[]}"#.into()),
        "GET /api/v1/user?name=alice&user=alice" => (200, format!(r#"{{"users":[{ALICE}]}}"#)),
        _ => (404, r#"{"detail":"not found"}"#.into()),
    });
    for line in [
        "preauthkeys create --user alcie",
        "users destroy --name alcie --force",
        "users rename --name alcie --new-name alice",
        "users disable --name alcie",
        "users enable --name alcie",
        "users set-role --name alcie admin",
        "nodes list --user alcie",
        "nodes list --user alcie --stale",
        "auth register --user alcie --auth-id k",
        "debug create-node --name web --user alcie --key k",
    ] {
        assert_eq!(call(line).at(&fake), user_not_found("\"alcie\""), "{line}");
    }
    // The user exists, so the 404 refers to the pending login.
    assert_eq!(call("auth register --user alice --auth-id k").at(&fake), fails("not found"));
}

#[test]
fn ambiguous_user_is_not_modified() {
    let fake = users();
    let ambiguous = "multiple users match \"both\"; specify the user by ID:\n  ID 1: alice (local)\n  \
                     ID 2: bob <bob@example.com> (local)";
    for line in ["users destroy -n both --force", "users disable -i both", "nodes set-owner -i 1 -u both"] {
        assert_eq!(call(line).at(&fake), fails(ambiguous), "{line}");
    }
    assert_eq!(call("users rename -i 99 -r x").at(&fake), user_not_found("99"));
    assert!(fake.requests().iter().all(|received| received.line.starts_with("GET")));
}

#[test]
fn mismatched_user_is_rejected() {
    // The API returns all users for ID 0. Here bob is the only one.
    let fake = Fake::new(|received| match received.line.starts_with("GET") {
        true => (200, format!(r#"{{"users":[{BOB}]}}"#)),
        false => (200, "{}".into()),
    });
    assert_eq!(call("users destroy -i 0 --force").at(&fake), user_not_found("0"));
    let other = "user 2 is named \"bob\", not \"alice\": use either --identifier or --name";
    for line in ["users destroy -n alice -i 2 --force", "users rename -i 2 -n alice -r carol"] {
        assert_eq!(call(line).at(&fake), fails(other), "{line}");
    }
    assert!(fake.requests().iter().all(|received| received.line.starts_with("GET")));
    assert_eq!(call("users destroy -n bob -i 2 --force").at(&fake), prints("User destroyed\n"));
}

/// The expected output was created with `encoding/json` from the structs in `gen/go/headscale/v1`
/// of v0.29.2.
#[test]
fn legacy_json_matches_headscale_0_29() {
    let node = r#"{"nodes":[{"approvedRoutes":["10.0.0.0/8"],"availableRoutes":[],"createdAt":"2026-11-24T07:48:58.5Z",
        "discoKey":"","expiry":null,"givenName":"web","id":"7","ipAddresses":["100.64.0.7"],
        "lastSeen":"2026-11-24T07:48:58Z","machineKey":"mkey:1","name":"Web","nodeKey":"nodekey:1","online":false,
        "preAuthKey":null,"registerMethod":"REGISTER_METHOD_OIDC","subnetRoutes":[],"tags":["tag:web"],
        "user":{"createdAt":"2026-11-24T07:48:58Z","displayName":"Bob B","id":"2","name":"bob"}}]}"#;
    let fake = Fake::responding(200, node);
    let older = |line: &str| call(line).env("HEADSCALE_CLI_JSON_AS_OF", "0.29").at(&fake);
    let line = concat!(
        r#"[{"approved_routes":["10.0.0.0/8"],"created_at":{"nanos":500000000,"seconds":1795506538},"#,
        r#""given_name":"web","id":7,"ip_addresses":["100.64.0.7"],"last_seen":{"seconds":1795506538},"#,
        r#""machine_key":"mkey:1","name":"Web","node_key":"nodekey:1","register_method":3,"tags":["tag:web"],"#,
        r#""user":{"created_at":{"seconds":1795506538},"display_name":"Bob B","id":2,"name":"bob"}}]"#,
        "\n"
    );
    assert_eq!(older("nodes list -o json-line"), prints(line));
    assert!(older("nodes list").out.starts_with("ID | Hostname"));
    let created = Fake::responding(200, r#"{"node":{"givenName":"web"}}"#);
    let created = call("debug create-node --name web --user bob --key k -o json-line")
        .env("HEADSCALE_CLI_JSON_AS_OF", "0.29")
        .at(&created);
    assert!(created.out.contains(r#""given_name":"web""#), "{created:?}");
    let newer = call("nodes list -o json-line").env("HEADSCALE_CLI_JSON_AS_OF", "0.30").at(&fake);
    assert!(newer.out.contains(r#""givenName":"web""#), "{newer:?}");
    let wrong = call("nodes list -o json").env("HEADSCALE_CLI_JSON_AS_OF", "0.28").at(&fake);
    assert!(wrong.err.contains("must be a Headscale version: 0.29 or 0.30"), "{wrong:?}");
}

#[test]
fn users_destroy_asks_for_confirmation() {
    let question = "Do you want to remove the user \"bob\" (2) and any associated preauthkeys? [y/n] ";
    let fake = users();
    let output = call("users destroy -i 2").with_input("n\n").at(&fake);
    assert_eq!(output, Output { code: 0, out: "User not destroyed\n".into(), err: question.into() });
    assert_eq!(fake.requests().len(), 2, "only the user and the preview are requested");
    let output = call("users destroy -i 2").with_input("YES\n").at(&fake);
    assert_eq!(output, Output { code: 0, out: "User destroyed\n".into(), err: question.into() });
    assert_eq!(fake.requests()[4].line, "DELETE /api/v1/user/2");
    assert_eq!(call("users destroy -i 2 --force").at(&fake), prints("User destroyed\n"));
    assert_eq!(call("users destroy -i 2 --force -o json").at(&fake), prints("{}\n"));
}

#[test]
fn taking_a_users_rights_names_the_suspended_credentials() {
    let orphans = r#"{"orphans":[
        {"id":"mail-server:smtp","name":"mail.example.com","nodes":{},"reason":"bob has no access","worksUntil":null},
        {"id":"webhook:1","name":"example.com","nodes":{},"reason":"user 9 was deleted","worksUntil":"2030-01-01T00:00:00Z"},
        {"id":"node:4","name":"db","nodes":{},"reason":"its key is used up","worksUntil":"2030-01-02T00:00:00Z"},
        {"id":"auth-key:7","name":"ci","nodes":{},"reason":"bob has no access","worksUntil":null}]}"#;
    let fake = Fake::new(move |received| match received.line.as_str() {
        "GET /api/v1/orphans" => (200, orphans.into()),
        line if line.starts_with("GET /api/v1/user?") => (200, format!(r#"{{"users":[{BOB}]}}"#)),
        // The change has succeeded, even if the caller cannot read anything else.
        line if line.starts_with("GET") => (403, r#"{"detail":"forbidden"}"#.into()),
        _ => (200, format!(r#"{{"user":{BOB}}}"#)),
    });
    let warning = "Warning: these credentials are suspended until an admin adopts them: mail-server:smtp, auth-key:7. \
                   See \"headscale users orphans\"\n\
                   Warning: these credentials and nodes stop working within 14 days unless an admin adopts them: \
                   webhook:1, node:4. See \"headscale users orphans\"\n";
    for line in ["users disable -n bob --force", "users destroy -n bob --force", "users set-role -n bob member"] {
        let output = call(line).at(&fake);
        assert_eq!((output.code, output.err.as_str()), (0, warning), "{line}");
    }
}

#[test]
fn users_adopt_confirms_a_credentials_nodes_and_keeps_a_single_node() {
    let orphans = r#"{"orphans":[
        {"id":"auth-key:7","name":"ci","nodes":{"3":"web"},"reason":"an admin left","worksUntil":"2030-01-01T00:00:00Z"},
        {"id":"node:4","name":"db","nodes":{},"reason":"its key is used up","worksUntil":"2030-01-02T00:00:00Z"}]}"#;
    let server = |adopted: &'static str| {
        Fake::new(move |received| match received.line.as_str() {
            "GET /api/v1/orphans" => (200, orphans.into()),
            _ => (200, adopted.into()),
        })
    };
    let fake = server(r#"{"secret":null}"#);
    let listed = call("users orphans").at(&fake);
    let row: Vec<_> = listed.out.lines().nth(2).unwrap().split('|').map(str::trim).collect();
    assert_eq!(row, ["node:4", "db", "its key is used up", "works until 2030-01-02 00:00:00"]);
    assert_eq!(listed.err, "To keep one, run \"headscale users adopt ID\". Delete the others.\n");
    assert_eq!(call("users adopt node:4").at(&fake), prints("Node adopted\n"));

    let fake = server(r#"{"secret":"new-secret"}"#);
    let question = "It has given access to these nodes during its notice. Delete any that you don't recognize.\n  \
                    web (ID 3)\nAdopt it, and keep these nodes beyond its deadline? [y/n] ";
    let declined = call("users adopt auth-key:7").with_input("n\n").at(&fake);
    assert!(declined.code == 1 && declined.err.starts_with(question), "{declined:?}");
    assert_eq!(fake.lines(), ["GET /api/v1/orphans"]);
    let err = format!("{question}This secret is shown only once. Give it to the programs that used the former one.\n");
    let output = call("users adopt auth-key:7").with_input("y\n").at(&fake);
    assert_eq!(output, Output { code: 0, out: "new-secret\n".into(), err });
}

const KEYS: &str = r#"{"preAuthKeys":[
 {"aclTags":[],"createdAt":"2026-11-24T07:48:58Z","ephemeral":false,"expiration":"2026-11-25T07:48:58Z","id":"1","key":"hskey-auth-286c69e91969-***","reusable":true,"used":false,"user":{"name":"alice","id":"1"}},
 {"aclTags":["tag:db","tag:web"],"createdAt":"2026-11-24T07:48:59Z","ephemeral":false,"expiration":"2026-11-24T08:48:59Z","id":"6","key":"hskey-auth-2fd29a0b6c59-***","reusable":false,"used":false,"user":null},
 {"aclTags":[],"createdAt":"2026-11-24T07:48:59Z","ephemeral":true,"expiration":null,"id":"7","key":"hskey-auth-000000000000-***","reusable":false,"used":true,"user":null}]}"#;

#[test]
fn preauthkeys_list_matches_headscale() {
    let table = "\
ID | Key/Prefix                  | Reusable | Ephemeral | Used  | Expiration          | Created             | Owner  
1  | hskey-auth-286c69e91969-*** | true     | false     | false | 2026-11-25 07:48:58 | 2026-11-24 07:48:58 | alice  
6  | hskey-auth-2fd29a0b6c59-*** | false    | false     | false | 2026-11-24 08:48:59 | 2026-11-24 07:48:59 | tag:db 
   |                             |          |           |       |                     |                     | tag:web
7  | hskey-auth-000000000000-*** | false    | true      | true  | -                   | 2026-11-24 07:48:59 | -      

";
    let fake = Fake::responding(200, KEYS);
    for line in ["preauthkeys list", "preauthkey ls", "authkey show", "pre ls"] {
        assert_eq!(call(line).at(&fake), prints(table), "{line}");
    }
}

#[test]
fn key_without_user_preserves_null() {
    let fake = Fake::responding(200, KEYS);
    let json: serde_json::Value = serde_json::from_str(&call("preauthkeys list -o json").at(&fake).out).unwrap();
    assert_eq!(json[1]["user"], serde_json::Value::Null);
    assert_eq!(json[0]["user"]["name"], "alice");
}

#[test]
fn key_expiry_defaults_to_one_hour() {
    let response =
        r#"{"preAuthKey":{"aclTags":["tag:web"],"id":"3","key":"hskey-auth-1347f854b337-secret","user":null}}"#;
    let fake = Fake::responding(200, response);
    assert_eq!(call("preauthkeys create --user 1").at(&fake), prints("hskey-auth-1347f854b337-secret\n"));
    let line = r#"preauthkeys create --tags "tag:web","tag:db" --tags tag:x --reusable --ephemeral=true -e 1d"#;
    assert_eq!(call(line).at(&fake).code, 0);
    let bodies: Vec<serde_json::Value> =
        fake.requests().iter().filter_map(|received| serde_json::from_str(&received.body).ok()).collect();
    assert_eq!((&bodies[0]["user"], &bodies[0]["reusable"]), (&"1".into(), &false.into()));
    assert_eq!(bodies[1]["aclTags"], serde_json::json!(["tag:web", "tag:db", "tag:x"]));
    assert_eq!((&bodies[1]["reusable"], &bodies[1]["ephemeral"]), (&true.into(), &true.into()));
    assert_eq!(bodies[1]["user"], serde_json::Value::Null);
    for (body, hours) in [(&bodies[0], 1), (&bodies[1], 24)] {
        let expiration: jiff::Timestamp = body["expiration"].as_str().unwrap().parse().unwrap();
        let ahead = expiration.as_second() - jiff::Timestamp::now().as_second();
        assert!((hours * 3600 - 60..=hours * 3600).contains(&ahead), "{ahead}");
    }
}

#[test]
fn key_user_accepts_id_or_name() {
    let fake = Fake::responding(200, r#"{"users": [], "preAuthKey": {"key": "k"}}"#);
    let output = call("preauthkeys create --user carol").at(&fake);
    assert_eq!(output, user_not_found("\"carol\""));
    assert_eq!(fake.requests()[0].line, "GET /api/v1/user?name=carol&user=carol");
    let fake = Fake::responding(200, r#"{"users": [{"id": "7", "name": "carol"}], "preAuthKey": {"key": "k"}}"#);
    assert_eq!(call("preauthkeys create --user carol").at(&fake), prints("k\n"));
    let body: serde_json::Value = serde_json::from_str(&fake.requests()[1].body).unwrap();
    assert_eq!(body["user"], "7");
}

#[test]
fn policy_check_ignores_bypass_flag() {
    let fake = Fake::responding(200, "{}");
    let file = tempfile::NamedTempFile::new().unwrap();
    let flag = "--bypass-server-and-access-database-directly";
    let output = call(&format!("policy check -f {} {flag} --force", file.path().display())).at(&fake);
    assert_eq!((output.code, &*output.out), (0, "Policy is valid\n"));
    assert!(output.err.contains("always uses a running server"), "{}", output.err);
}

#[test]
fn flags_may_precede_the_command() {
    let fake = Fake::responding(200, r#"{"preAuthKey":{"id":"3","key":"hskey-auth-1347f854b337-secret"}}"#);
    for line in [
        "preauthkeys create --user 1 --reusable",
        "--user 1 preauthkeys create --reusable",
        "preauthkeys --user 1 create --reusable",
        "-u 1 preauthkeys --reusable=true create",
    ] {
        assert_eq!(call(line).at(&fake), prints("hskey-auth-1347f854b337-secret\n"), "{line}");
        let body: serde_json::Value = serde_json::from_str(&fake.requests().last().unwrap().body).unwrap();
        assert_eq!((&body["user"], &body["reusable"]), (&"1".into(), &true.into()), "{line}");
    }
}

#[test]
fn keys_are_expired_and_deleted_by_id() {
    let fake = Fake::responding(200, "{}");
    assert_eq!(call("preauthkeys revoke --id 2").at(&fake), prints("Key expired\n"));
    assert_eq!(call("preauthkeys rm -i 3").at(&fake), prints("Key deleted\n"));
    assert_eq!(call("apikeys expire --id 1").at(&fake), prints("Key expired\n"));
    assert_eq!(call("apikeys exp --prefix 1c6101ec7372").at(&fake), prints("Key expired\n"));
    let received: Vec<String> =
        fake.requests().iter().map(|received| format!("{} {}", received.line, received.body)).collect();
    let expected = [
        "POST /api/v1/preauthkey/expire {\"id\":\"2\"}",
        "DELETE /api/v1/preauthkey?id=3 ",
        "POST /api/v1/apikey/expire {\"id\":\"1\"}",
        "POST /api/v1/apikey/expire {\"prefix\":\"1c6101ec7372\"}",
    ];
    assert_eq!(received, expected);
}

fn api_keys() -> Fake {
    Fake::new(|received| {
        match received.line.as_str() {
        "GET /api/v1/apikey" => (
            200,
            r#"{"apiKeys":[{"createdAt":"2026-11-24T07:49:00.3Z","expiration":"2027-02-22T07:49:00.2Z","id":"1","lastSeen":"2026-11-24T08:10:00Z","owner":"alice","prefix":"hskey-api-1c6101ec7372-***","role":"read-only"}]}"#.into(),
        ),
        "POST /api/v1/apikey" => (200, r#"{"apiKey":"hskey-api-1c6101ec7372-secret"}"#.into()),
        _ => (200, "{}".into()),
    }
    })
}

#[test]
fn api_keys_are_created_listed_and_deleted() {
    let fake = api_keys();
    assert_eq!(call("apikeys create").at(&fake), prints("hskey-api-1c6101ec7372-secret\n"));
    assert_eq!(call("apikeys create -e 1h -o json").at(&fake), prints("\"hskey-api-1c6101ec7372-secret\"\n"));
    let table = "\
ID | Prefix                     | Expiration          | Created             | Role    | Owner | Last used          
1  | hskey-api-1c6101ec7372-*** | 2027-02-22 07:49:00 | 2026-11-24 07:49:00 | auditor | alice | 2026-11-24 08:10:00

";
    assert_eq!(call("api ls").at(&fake), prints(table));
    assert!(call("apikeys list -o json").at(&fake).out.contains("\n\t\t\"lastSeen\": \"2026-11-24T08:10:00Z\",\n"));
    assert_eq!(call("apikeys delete --id 1").at(&fake), prints("Key deleted\n"));
    assert_eq!(fake.requests().last().unwrap().line, "DELETE /api/v1/apikey/hskey-api-1c6101ec7372-%2A%2A%2A");
    let output = call("apikeys delete --id 99").at(&fake);
    assert_eq!(output, fails("API key 99 not found; run \"headscale apikeys list\" to see all keys"));
}

const NODES: &str = r#"{"nodes":[
 {"approvedRoutes":[],"availableRoutes":[],"createdAt":"2026-11-24T07:49:01.136778451Z","discoKey":"","expiry":null,"givenName":"pers-000001","id":"1",
  "ipAddresses":["100.64.0.1","fd7a:115c:a1e0::1"],"lastSeen":"2026-11-24T07:49:02.226411109Z",
  "machineKey":"mkey:38a87d273279bb3a4852eeafa1e5260b60c4a7157aee3477a1850b761dad4c2a","name":"pers-000001",
  "nodeKey":"nodekey:078cd3f9e0fe57e3dfb1108de9f06d31783709f8b901567b173338849ae9e113","online":true,"preAuthKey":{"ephemeral":false},
  "registerMethod":"REGISTER_METHOD_AUTH_KEY","subnetRoutes":[],"tags":[],"user":{"name":"alice"}},
 {"approvedRoutes":["0.0.0.0/0","10.0.0.0/8","::/0"],"availableRoutes":["10.0.0.0/8"],"expiry":"2026-01-02T03:04:05Z","givenName":"tagd-000000","id":"3","ipAddresses":["100.64.0.3","fd7a:115c:a1e0::3"],
  "lastSeen":"2026-11-24T07:49:04.228992992Z","machineKey":"mkey:176f1f4856a200eb2a3ad32a4c35be5e9a2bb3d130217cc5f2a209be7fd6a660","name":"tagd-000000",
  "nodeKey":"nodekey:744d6d9b59d7638019d7c16a7331297cdeedd3b9cca2982d0cded188b76cf560","online":false,"preAuthKey":{"ephemeral":true},
  "subnetRoutes":["10.0.0.0/8"],"tags":["tag:web"],"user":{"name":"tagged-devices","id":"2147455555"}}]}"#;

#[test]
fn nodes_list_matches_headscale() {
    let table = "\
ID | Hostname    | Name        | MachineKey | NodeKey | User           | Tags    | IP addresses      | Ephemeral | Last seen           | Expiration          | Connected | Expired
1  | pers-000001 | pers-000001 | [OKh9J]    | [B4zT+] | alice          |         | 100.64.0.1        | false     | 2026-11-24 07:49:02 | N/A                 | online    | no     
   |             |             |            |         |                |         | fd7a:115c:a1e0::1 |           |                     |                     |           |        
3  | tagd-000000 | tagd-000000 | [F28fS]    | [dE1tm] | tagged-devices | tag:web | 100.64.0.3        | true      | 2026-11-24 07:49:04 | 2026-01-02 03:04:05 | offline   | yes    
   |             |             |            |         |                |         | fd7a:115c:a1e0::3 |           |                     |                     |           |        

";
    let fake = Fake::responding(200, NODES);
    for line in ["nodes list", "node ls", "nodes show"] {
        assert_eq!(call(line).at(&fake), prints(table), "{line}");
    }
    assert_eq!(call("nodes list -u").arg("a b&c").at(&fake).code, 0);
    assert_eq!(fake.requests().last().unwrap().line, "GET /api/v1/node?user=a%20b%26c");
    assert_eq!(call("nodes list --stale -u alice").at(&fake).code, 0);
    assert_eq!(fake.requests().last().unwrap().line, "GET /api/v1/node?user=alice&stale=true");
}

#[test]
fn nodes_list_sanitizes_hostnames() {
    let node = r#"{"nodes":[{"id":"1","name":"web\u001b[2J\n9 | \u202e\u009b1m","givenName":"web","tags":["tag:a","tag:b"]}]}"#;
    let out = call("nodes list").at(&Fake::responding(200, node)).out;
    assert!(out.contains("\n1  | web\u{fffd}[2J\u{fffd}9 | \u{fffd}\u{fffd}1m | web "), "{out:?}");
    assert!(out.contains(" | tag:a | ") && out.contains("\n   | "), "each tag should be on its own line: {out:?}");
    assert_eq!(out.lines().count(), 4, "{out:?}");
}

#[test]
fn nodes_list_handles_empty_tailnet() {
    let fake = Fake::responding(200, r#"{"nodes":[]}"#);
    let header = "ID | Hostname | Name | MachineKey | NodeKey | User | Tags | IP addresses | Ephemeral | Last seen | \
                  Expiration | Connected | Expired\n\n";
    assert_eq!(call("nodes list").at(&fake), prints(header));
    assert_eq!(call("nodes list -o json").at(&fake), prints("[]\n"));
    assert_eq!(
        call("nodes list-routes").at(&fake),
        prints("ID | Hostname | Approved | Available | Serving (Primary)\n\n")
    );
}

#[test]
fn list_routes_omits_nodes_without_routes() {
    let table = "\
ID | Hostname    | Approved   | Available  | Serving (Primary)
3  | tagd-000000 | 0.0.0.0/0  | 10.0.0.0/8 | 10.0.0.0/8       
   |             | 10.0.0.0/8 |            |                  
   |             | ::/0       |            |                  

";
    let all: serde_json::Value = serde_json::from_str(NODES).unwrap();
    let fake = Fake::new(move |received| match received.line.as_str() {
        "GET /api/v1/node" => (200, NODES.into()),
        "GET /api/v1/node/1" => (200, serde_json::json!({ "node": all["nodes"][0] }).to_string()),
        "GET /api/v1/node/3" => (200, serde_json::json!({ "node": all["nodes"][1] }).to_string()),
        _ => (404, String::new()),
    });
    assert_eq!(call("nodes lsr -i 9 -o json").at(&fake), prints("[]\n"));
    assert_eq!(call("nodes list-routes").at(&fake), prints(table));
    assert_eq!(call("nodes routes -i 3").at(&fake), prints(table));
    assert_eq!(call("nodes lsr -i 1 -o json").at(&fake), prints("[]\n"));
}

#[test]
fn nodes_yaml_matches_headscale() {
    let yaml = call("nodes list -o yaml").at(&Fake::responding(200, NODES)).out;
    for part in [
        "- approvedroutes: []\n",
        "  expiry: null\n",
        "  ipaddresses:\n    - 100.64.0.1\n",
        "  preauthkey:\n    acltags: []\n",
    ] {
        assert!(yaml.contains(part), "{part}\nis not in\n{yaml}");
    }
}

#[test]
fn node_commands_send_request_and_report() {
    let node = r#"{"node":{"id":"1","givenName":"pers"}}"#;
    let cases = [
        (
            "nodes tag -i 1 -t tag:a -t tag:b",
            "POST /api/v1/node/1/tags {\"tags\":[\"tag:a\",\"tag:b\"]}",
            "Node updated",
        ),
        ("nodes rename -i 1 new-name", "POST /api/v1/node/1/rename/new-name {}", "Node renamed"),
        ("nodes rename -i 1 --reset", "POST /api/v1/node/1/reset_name {}", "Node pers follows its host name again"),
        ("nodes expire -i 1", "POST /api/v1/node/1/expire {}", "Node expired"),
        ("nodes logout -i 1 -d", "POST /api/v1/node/1/expire {\"disableExpiry\":true}", "Node expiry disabled"),
        (
            "nodes expire -i 1 -e 2999-01-02T03:04:05Z",
            "POST /api/v1/node/1/expire {\"expiry\":\"2999-01-02T03:04:05Z\"}",
            "Node expiration updated",
        ),
        (
            "nodes expire -i 1 -e 2001-01-02T03:04:05Z",
            "POST /api/v1/node/1/expire {\"expiry\":\"2001-01-02T03:04:05Z\"}",
            "Node expired",
        ),
        (
            "auth register --user alice --auth-id k",
            "POST /api/v1/auth/register {\"authId\":\"k\",\"user\":\"alice\"}",
            "Node pers registered",
        ),
        (
            "debug create-node --name web --user alice --key k -r 10.0.0.0/8,::/0 --route 192.0.2.0/24",
            "POST /api/v1/debug/node {\"key\":\"k\",\"name\":\"web\",\"routes\":[\"10.0.0.0/8\",\"::/0\",\"192.0.2.0/24\"],\"user\":\"alice\"}",
            "Node created",
        ),
        ("auth approve --auth-id k", "POST /api/v1/auth/approve {\"authId\":\"k\"}", "Auth request approved"),
        ("auth reject --auth-id k", "POST /api/v1/auth/reject {\"authId\":\"k\"}", "Auth request rejected"),
        (
            "nodes backfillips --force",
            "POST /api/v1/node/backfillips?confirmed=true {}",
            "Node IPs backfilled successfully",
        ),
    ];
    for (line, request, done) in cases {
        let fake = Fake::responding(200, node);
        assert_eq!(call(line).at(&fake), prints(format!("{done}\n")), "{line}");
        let mut requests = fake.requests();
        if line.starts_with("nodes rename") || line.starts_with("nodes tag") {
            assert_eq!(requests.remove(0).line, "POST /api/v1/impact");
        }
        let [received] = requests.as_slice() else { panic!("{line} must send one change") };
        assert_eq!(format!("{} {}", received.line, received.body), request, "{line}");
        assert!(received.idempotency_key.is_some(), "{line}");
    }
}

#[test]
fn nodes_register_warns_of_deprecation() {
    let fake = Fake::responding(200, r#"{"node":{"givenName":"pers"}}"#);
    let output = call("nodes register --user alice --key k").at(&fake);
    let notice =
        "Command \"register\" is deprecated, use 'headscale auth register --auth-id <id> --user <user>' instead\n";
    assert_eq!(output, Output { code: 0, out: "Node pers registered\n".into(), err: notice.into() });
    assert_eq!(fake.only_request().line, "POST /api/v1/node/register?user=alice&key=k");
    let fake = Fake::rejecting(404, "looking up user: user not found");
    let output = call("nodes register --user nobody --key k").at(&fake);
    assert_eq!(output.err, format!("{notice}Error: looking up user: user not found\n"));
}

#[test]
fn nodes_delete_asks_for_confirmation() {
    let fake = Fake::responding(200, r#"{"node":{"id":"3","givenName":"tagd-000000"}}"#);
    let question = "Do you want to remove the node tagd-000000? [y/n] ";
    let output = call("nodes delete -i 3").with_input("n\n").at(&fake);
    assert_eq!(output, Output { code: 0, out: "Node not deleted\n".into(), err: question.into() });
    assert_eq!(call("nodes del -i 3 --force").at(&fake), prints("Node deleted\n"));
    let lines: Vec<String> = fake.requests().into_iter().map(|received| received.line).collect();
    assert_eq!(lines, ["GET /api/v1/node/3", "POST /api/v1/impact", "GET /api/v1/node/3", "DELETE /api/v1/node/3"]);
    let unanswered = call("nodes delete -i 3").at(&fake);
    assert!(unanswered.code == 1 && unanswered.err.contains("--force"), "{}", unanswered.err);
    assert_eq!(fake.requests().iter().filter(|received| received.line.starts_with("DELETE")).count(), 1);
}

#[test]
fn backfillips_requires_confirmation() {
    let fake = Fake::responding(200, "{}");
    let output = call("nodes backfillips").with_input("n\n").at(&fake);
    let question = "Are you sure that you want to assign/remove IPs to/from nodes? [y/n] ";
    assert_eq!(output, Output { code: 0, out: String::new(), err: question.into() });
    assert!(fake.requests().is_empty());
}

#[test]
fn policy_is_sent_and_printed_verbatim() {
    let text = "// who may do what\n{\"acls\": [],}\n";
    let body = serde_json::json!({ "policy": text, "updatedAt": "2026-11-24T07:49:00Z" }).to_string();
    let fake = Fake::responding(200, body);
    let file = fake.path().join("p.hujson");
    std::fs::write(&file, text).unwrap();
    let file = file.display();
    assert_eq!(call("policy get").at(&fake), prints(format!("{text}\n")));
    assert_eq!(call("policy show -o json").at(&fake), prints(format!("{text}\n")));
    assert_eq!(call(&format!("policy set -f {file}")).at(&fake), prints("Policy updated.\n"));
    assert_eq!(call(&format!("policy check --file={file}")).at(&fake), prints("Policy is valid\n"));
    let received = fake.requests();
    assert_eq!(received[2].line, "PUT /api/v1/policy");
    assert_eq!(received[2].body, serde_json::json!({ "policy": text }).to_string());
    assert_eq!(received[3].line, "POST /api/v1/policy/check");
}

#[test]
fn health_prints_an_empty_line() {
    let fake = Fake::responding(200, r#"{"databaseConnectivity":true}"#);
    assert_eq!(call("health").at(&fake), prints("\n"));
    assert_eq!(call("health -o json").at(&fake), prints("{\n\t\"databaseConnectivity\": true\n}\n"));
    assert_eq!(fake.requests()[0].idempotency_key, None, "reads should not send an idempotency key");
}

#[test]
fn unused_argument_is_ignored_with_warning() {
    let output = call("users list -n alice alice").at(&users());
    assert_eq!((output.code, output.err.as_str()), (0, "Warning: the argument \"alice\" has no effect\n"));
}

#[test]
fn last_flag_wins_and_values_allow_dashes() {
    let fake = users();
    assert_eq!(call("users list -n alice -n -x --name=bob").at(&fake).code, 0);
    assert_eq!(fake.only_request().line, "GET /api/v1/user?name=bob");
    assert_eq!(call("users list -n -x").at(&fake).code, 0);
    assert_eq!(fake.requests()[1].line, "GET /api/v1/user?name=-x");
    assert_eq!(call("users list -i -1").at(&fake).code, 0);
    assert_eq!(fake.requests()[2].line, "GET /api/v1/user");
}

#[test]
fn key_role_and_owner_are_sent_only_if_set() {
    let fake = api_keys();
    call("apikeys create").at(&fake);
    call("apikeys create --role read-only --owner grafana").at(&fake);
    let bodies: Vec<serde_json::Value> =
        fake.requests().iter().map(|received| serde_json::from_str(&received.body).unwrap()).collect();
    assert_eq!((&bodies[0]["role"], &bodies[0]["owner"]), (&serde_json::Value::Null, &serde_json::Value::Null));
    assert_eq!((&bodies[1]["role"], &bodies[1]["owner"]), (&"read-only".into(), &"grafana".into()));
}

#[test]
fn audit_log_renders_as_table_or_json() {
    const RECORDS: &str = r#"{"records":[{"action":"node.delete","by":"root on replica 2","detail":"","from":"socket of replica 2","id":"77","subject":"node 3 (web-1)","time":"2026-11-24T08:10:00Z"}]}"#;
    let fake = Fake::responding(200, RECORDS);
    let table = "\
ID | Time                | Who               | From                | Action      | Subject        | Detail
77 | 2026-11-24 08:10:00 | root on replica 2 | socket of replica 2 | node.delete | node 3 (web-1) |       

";
    assert_eq!(call("audit list").at(&fake), prints(table));
    assert!(call("audit ls -o json").at(&fake).out.starts_with("[\n\t{\n\t\t\"action\": \"node.delete\","));
    assert!(call("audit ls -o yaml").at(&fake).out.starts_with("- action: node.delete\n"));
    call("audit list --limit 5 --action node --subject").arg("web 1").at(&fake);
    let lines: Vec<String> = fake.requests().into_iter().map(|received| received.line).collect();
    assert_eq!(lines[0], "GET /api/v1/audit?limit=100");
    assert_eq!(lines[3], "GET /api/v1/audit?limit=5&action=node&subject=web%201");
    call("audit list --since 1h --before 70").at(&fake);
    let last = fake.requests().pop().unwrap().line;
    assert!(last.starts_with("GET /api/v1/audit?limit=100&since=20") && last.ends_with("&before=70"), "{last}");
    call("audit list --since 2027-01-02 --until 2027-01-02").at(&fake);
    let last = fake.lines().pop().unwrap();
    assert!(last.ends_with("&since=2027-01-02T00%3A00%3A00Z&until=2027-01-03T00%3A00%3A00Z"), "{last}");
    assert_eq!(call("audit list --since 1h --until 2h").at(&fake).code, 1);
    assert_eq!(call("audit list --since soon").at(&fake).code, 1);
}

#[test]
fn roles_mark_guests() {
    let users =
        r#"{"users":[{"id":"2","name":"bob","role":"member"},{"id":"3","name":"gail","role":"member","guest":true}]}"#;
    let fake = Fake::new(move |received| {
        (200, if received.line.contains("/user/search") { r#"{"total":0,"users":[]}"# } else { users }.into())
    });
    let output = call("users roles").at(&fake);
    let has = |name: &str, role: &str| output.out.lines().any(|line| line.contains(name) && line.contains(role));
    assert!(has("bob", "member") && has("gail", "guest") && !has("gail", "member"), "{output:?}");
}

#[test]
fn roles_show_the_status_from_the_server() {
    for (reported, shown) in [
        (r#","status":"invited""#, "invited"),
        (r#","status":"not-signed-up""#, "not signed up"),
        (r#","status":"needs-approval""#, "needs approval"),
        (r#","status":"active""#, "active"),
        ("", "enabled"),
    ] {
        let fake = Fake::new(move |received| {
            let access = r#"{"id":"2","name":"bob","role":"member"}"#;
            if received.line.contains("/user/search") {
                (200, format!(r#"{{"total":1,"users":[{{"access":{access}{reported}}}]}}"#))
            } else {
                (200, format!(r#"{{"users":[{access}]}}"#))
            }
        });
        let output = call("users roles").at(&fake);
        assert!(output.code == 0 && output.out.contains(shown), "{output:?}");
    }
}
