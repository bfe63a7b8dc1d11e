//! Every secret that a command takes can come from a file.

use super::*;
use crate::cli::CATALOG;

/// The arguments that are named like a secret, but identify something.
const PUBLIC: [&str; 5] = ["access_key_id", "credential", "key", "keys", "public_key"];

#[test]
fn every_secret_argument_can_come_from_a_file() {
    let dir = tempfile::tempdir().unwrap();
    let missing = format!("file:{}", dir.path().join("missing").display());
    let (mut commands, mut tried) = (vec![(String::new(), (CATALOG.declare)())], 0);
    while let Some((path, command)) = commands.pop() {
        for arg in command.get_arguments().filter(|arg| arg.get_action().takes_values()) {
            let (name, help) = (arg.get_id().as_str(), arg.get_help().map(ToString::to_string).unwrap_or_default());
            if help.contains("file:PATH") {
                let flag = arg.get_long().map(|long| format!("--{long}")).unwrap_or_default();
                let output = call(&format!("{path} {flag}")).arg(&missing).run();
                assert!(output.err.contains("cannot read the file"), "{path} {name}: {output:?}");
                tried += 1;
                continue;
            }
            let is_secret = ["secret", "token", "pass", "key", "credential"].iter().any(|word| name.contains(word));
            let is_file = arg.get_value_parser().type_id() == std::any::TypeId::of::<std::path::PathBuf>();
            assert!(!is_secret || is_file || help.contains("@FILE") || PUBLIC.contains(&name), "{path} {name}");
        }
        commands.extend(command.get_subcommands().map(|it| (format!("{path} {}", it.get_name()), it.clone())));
    }
    assert!(tried >= 6, "only {tried} arguments were tried");
}

#[test]
fn generated_keys_are_sent_and_others_are_not() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for (kind, line) in [("api-key", "apikeys create"), ("auth-key", "preauthkeys create --user 1")] {
        let fake = Fake::new(|received| {
            let status = if received.body.contains(r#""secret":"hskey-"#) { 200 } else { 400 };
            (status, r#"{"apiKey": "masked", "preAuthKey": {"key": "masked"}}"#.to_owned())
        });
        let create = |content: &str| {
            std::fs::write(&file, content).unwrap();
            call(&format!("{line} --secret-file {}", file.path().display())).at(&fake)
        };
        let refused = create("hunter2\n");
        assert!(refused.err.contains(&format!("generate {kind}")) && fake.lines().is_empty(), "{refused:?}");
        assert_eq!(create(&call(&format!("generate {kind}")).run().out), prints("masked\n"));
    }
}

#[test]
fn configtest_fails_on_unreadable_and_weak_secrets() {
    let dir = tempfile::tempdir().unwrap();
    let missing = format!("file:{}", dir.path().join("missing").display());
    let output = call("configtest").env("QUORUMSCALE_CLUSTER_BACKUP_KEY", missing).run();
    assert!(output.code == 1 && output.err.contains("missing: No such file"), "{output:?}");
    let output = call("configtest").env("QUORUMSCALE_INITIAL_API_KEY", "hunter2").run();
    assert!(
        output.code == 1 && output.err.contains("generate api-key") && !output.err.contains("hunter2"),
        "{output:?}"
    );
}
