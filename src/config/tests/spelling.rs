//! Text keeps its spelling, and a value means the same in a file as in a setting.

use super::*;
use crate::reader::Reader;
use crate::settings::{Kind, Setting};
use serde_json::json;

fn file_accepts(setting: &Setting, text: &str) -> bool {
    let file = file(&format!("{}: {text}\n", setting.key));
    let mut reader = Reader::open(Some(file.path.clone()), &empty_environment()).unwrap();
    reader.validate_all();
    !reader.has_problem(setting.key)
}

#[test]
fn unquoted_text_keeps_its_spelling() {
    let config = loaded(
        "oidc:\n  issuer: https://id.example.com\n  client_id: 123456789012345678901\n  client_secret: 12e4567\n  \
         allowed_groups: [1.10, 0x1F, 1e3, +49, True]\n  allowed_users: [ann@exam\u{200b}ple.com]\n",
    );
    let provider = &config.oidc[0];
    assert_eq!(provider.client_id, "123456789012345678901");
    assert_eq!(provider.allowed_groups, ["1.10", "0x1F", "1e3", "+49", "True"]);
    assert_eq!(provider.allowed_users, ["ann@example.com"]);
    let groups = Setting::named("oidc.allowed_groups").unwrap();
    assert_eq!(groups.parse(&json!("[1.10, 2.0]")).unwrap(), json!(["1.10", "2.0"]));
}

#[test]
fn file_and_setting_accept_the_same_spellings() {
    for setting in Setting::all() {
        let seconds = setting.min.max(1);
        let valid = match setting.kind {
            Kind::Boolean => vec!["True".into(), "off".into()],
            Kind::Number => [format!("{}", setting.min), format!("{seconds}.0"), format!("{seconds:#x}")].into(),
            Kind::Duration | Kind::Expiry => {
                [format!("{seconds}s"), format!("{seconds}.0s"), format!("{seconds} seconds"), format!("0d{seconds}s")]
                    .into()
            }
            Kind::Choice(choices) => choices.iter().map(|choice| choice.to_uppercase()).collect(),
            _ => continue,
        };
        for (text, is_valid) in valid.iter().map(|text| (text.as_str(), true)).chain([("-3", false), ("soon", false)]) {
            assert_eq!(setting.parse(&json!(text)).is_ok(), is_valid, "setting {}: {text}", setting.key);
            assert_eq!(file_accepts(setting, text), is_valid, "file {}: {text}", setting.key);
        }
    }
}
