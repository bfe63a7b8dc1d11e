//! PATCH requests, in the dialects of Entra ID, Okta and Authentik.

use super::filter::Path;
use super::*;
use std::collections::HashSet;

pub(crate) const MAX_OPERATIONS: usize = 1000;

#[derive(Clone, Copy, PartialEq)]
enum Op {
    Add,
    Replace,
    Remove,
}

/// Returns a resource with the request's operations applied.
pub fn patch(mut resource: Value, request: &Value) -> Result<Value, Error> {
    let mut steps = Vec::new();
    for operation in values(get(request, "Operations")) {
        let op = match get(operation, "op").as_str().unwrap_or_default().to_ascii_lowercase().as_str() {
            "add" => Op::Add,
            "replace" => Op::Replace,
            "remove" => Op::Remove,
            other => {
                return Err(Error::invalid(
                    "invalidSyntax",
                    format!("op must be add, replace or remove, not {other:.50}"),
                ));
            }
        };
        match (get(operation, "path").as_str().filter(|path| !path.is_empty()), get(operation, "value")) {
            (Some(path), value) => steps.push((op, path, value)),
            (None, Value::Object(all)) if op != Op::Remove => {
                steps.extend(all.iter().map(|(path, value)| (op, &**path, value)))
            }
            (None, _) => return Err(Error::invalid("noTarget", "this operation needs a path")),
        }
    }
    if !(1..=MAX_OPERATIONS).contains(&steps.len()) {
        return Err(Error::invalid(
            "invalidSyntax",
            format!("send 1 to {MAX_OPERATIONS} Operations, not {}", steps.len()),
        ));
    }
    for (op, text, value) in steps {
        let mismatch =
            || Error::invalid("invalidPath", format!("the value for {text:.200} does not match that attribute's type"));
        apply(&mut resource, op, &Path::parse(text)?, value).ok_or_else(mismatch)?;
    }
    Ok(resource)
}

/// Returns an attribute, which is `null` if it is new.
fn slot<'v>(object: &'v mut Value, name: &str) -> Option<&'v mut Value> {
    if object.is_null() {
        *object = json!({});
    }
    let map = object.as_object_mut()?;
    Some(map.entry(key(map, name)).or_insert(Value::Null))
}

fn apply(resource: &mut Value, op: Op, path: &Path, value: &Value) -> Option<()> {
    let target = path.names.iter().try_fold(resource, |object, name| slot(object, name))?;
    let Some(filter) = &path.filter else { return set(target, op, value) };
    if target.is_null() {
        *target = json!([]);
    }
    let items = target.as_array_mut()?;
    // Entra ID sets `emails[type eq "work"].value` before there is such an item.
    if op != Op::Remove && !items.iter().any(|item| filter.matches(item)) {
        items.push(filter.0.iter().map(|(path, value)| (path.names.concat(), value.clone())).collect());
    }
    for item in items.iter_mut().filter(|item| filter.matches(item)) {
        set(path.sub_attribute.iter().try_fold(item, |object, name| slot(object, name))?, op, value)?;
    }
    items.retain(|item| !item.is_null());
    Some(())
}

fn set(target: &mut Value, op: Op, value: &Value) -> Option<()> {
    match (op, target, value) {
        (Op::Remove, Value::Array(items), _) if !value.is_null() => {
            let removed: HashSet<_> = values(value).iter().map(identity).collect::<Option<_>>()?;
            items.retain(|item| identity(item).is_none_or(|item| !removed.contains(&item)));
        }
        (Op::Remove, target, _) => *target = Value::Null,
        (Op::Add, Value::Array(items), _) => {
            let added: HashSet<_> = values(value).iter().collect();
            items.retain(|item| !added.contains(item));
            items.extend_from_slice(values(value));
        }
        (_, target @ Value::Object(_), Value::Object(fields)) => {
            for (name, value) in fields {
                *slot(target, name)? = value.clone();
            }
        }
        (_, target, _) => *target = value.clone(),
    }
    Some(())
}

/// Returns the text that identifies an item of a list. Clients send an object with a `value`, or only that value.
fn identity(item: &Value) -> Option<String> {
    match if item.is_object() { get(item, "value") } else { item } {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members_after(operation: Value) -> Result<Value, Error> {
        let group = json!({"members": [{"value": "7"}, {"value": "8"}]});
        Ok(patch(group, &json!({"Operations": [operation]}))?["members"].clone())
    }

    #[test]
    fn removal_with_a_value_removes_only_that_member() {
        for value in [json!([{"value": "7"}]), json!({"value": "7"}), json!([{"value": 7}]), json!(["7"]), json!("7")] {
            let members = members_after(json!({"op": "remove", "path": "members", "value": value}));
            assert_eq!(members.unwrap(), json!([{"value": "8"}]), "{value}");
        }
        assert!(members_after(json!({"op": "remove", "path": "members"})).unwrap().is_null());
    }

    #[test]
    fn removal_that_identifies_no_member_is_an_error() {
        for value in [json!([{"display": "Bob"}]), json!(true)] {
            let members = members_after(json!({"op": "remove", "path": "members", "value": value}));
            assert_eq!(members.unwrap_err().status, 400, "{value}");
        }
    }
}
