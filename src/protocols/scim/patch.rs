//! PATCH requests, in the dialects of Entra ID, Okta and Authentik.

use super::filter::Path;
use super::*;
use std::borrow::Cow;
use std::collections::HashSet;

pub(crate) const MAX_OPERATIONS: usize = 1000;
/// The estimated bytes that one request may add to a resource.
const MAX_ADDED: usize = 64 << 20;
/// The part of those that filters copy into further items, and that the size of the request doesn't limit.
const MAX_COPIED: usize = 1 << 20;
/// The estimated bytes that one request may look at.
const MAX_VISITED: usize = 128 << 20;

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
    let mut cost = Cost::default();
    for (op, text, path, value) in &combine(steps)? {
        let op = *op;
        cost.add(&resource, path, value)?;
        let mismatch =
            || Error::invalid("invalidPath", format!("the value for {text:.200} does not match that attribute's type"));
        let is_emails = path.names.concat().eq_ignore_ascii_case("emails");
        let former =
            values(get(&resource, "emails")).iter().take_while(|_| is_emails).find(|it| is_primary(it)).cloned();
        apply(&mut resource, op, path, value).ok_or_else(mismatch)?;
        former.and_then(|former| demote(slot(&mut resource, "emails")?.as_array_mut()?, &former));
    }
    Ok(resource)
}

fn is_primary(item: &Value) -> bool {
    let flag = get(item, "primary");
    flag == true || flag.as_str().is_some_and(|text| text.eq_ignore_ascii_case("true"))
}

/// Clears an item's `primary` if another item now has it (RFC 7644, section 3.5.2).
fn demote(items: &mut [Value], former: &Value) -> Option<()> {
    items.iter().find(|item| is_primary(item) && *item != former)?;
    *slot(items.iter_mut().find(|item| *item == former)?, "primary")? = false.into();
    Some(())
}

type Step<'r> = (Op, &'r str, Path, Cow<'r, Value>);

/// Parses the paths, and joins consecutive additions or removals of members. Clients send an operation for each member,
/// and each operation has to look at the whole group.
fn combine<'r>(steps: Vec<(Op, &'r str, &'r Value)>) -> Result<Vec<Step<'r>>, Error> {
    let mut combined: Vec<Step> = Vec::new();
    for (op, text, value) in steps {
        let mut path = Path::parse(text)?;
        let members = match (op, &path.filter) {
            _ if !path.names.concat().eq_ignore_ascii_case("members") || path.sub_attribute.is_some() => None,
            (Op::Remove, Some(filter)) if filter.0.len() == 1 => filter.required("value").map(|id| vec![id.into()]),
            (Op::Add | Op::Remove, None) => value.as_array().cloned(),
            _ => None,
        };
        match (members, combined.last_mut()) {
            (Some(members), Some((last, _, _, Cow::Owned(Value::Array(all))))) if *last == op => all.extend(members),
            (Some(members), _) => {
                path.filter = None;
                combined.push((op, text, path, Cow::Owned(members.into())));
            }
            (None, _) => combined.push((op, text, path, Cow::Borrowed(value))),
        }
    }
    Ok(combined)
}

#[derive(Default)]
struct Cost {
    added: usize,
    copied: usize,
    visited: usize,
}

impl Cost {
    /// Counts an operation before it is applied.
    fn add(&mut self, resource: &Value, path: &Path, value: &Value) -> Result<(), Error> {
        let target = path.names.iter().fold(resource, |object, name| get(object, name));
        let fields = |value: &Value| value.as_object().map_or(0, Map::len);
        // Names are case-insensitive, so merging compares each new field with all others.
        let passes = 1 + if target.is_array() && path.filter.is_none() { 0 } else { fields(value) };
        self.visited += (size(target, 0) + size(value, 0)) * passes * path.filter.as_ref().map_or(1, |it| it.0.len());
        if self.visited <= MAX_VISITED {
            let copies = path
                .filter
                .as_ref()
                .map_or(1, |filter| values(target).iter().filter(|it| filter.matches(it)).count().max(1));
            let each = size(value, OBJECT) + path.sub_attribute.iter().map(|name| name.len() + VALUE).sum::<usize>();
            self.added += copies * each;
            self.copied += if value.is_null() { 0 } else { (copies - 1) * each };
            self.visited += copies * size(value, 0) * passes;
        }
        let is_within = self.added <= MAX_ADDED && self.copied <= MAX_COPIED && self.visited <= MAX_VISITED;
        is_within
            .then_some(())
            .ok_or_else(|| Error::new(413, "these operations change too much data: send fewer or smaller ones"))
    }
}

const VALUE: usize = size_of::<Value>();
/// A map allocates room for eleven entries.
const OBJECT: usize = 11 * (size_of::<String>() + VALUE);

fn size(value: &Value, per_object: usize) -> usize {
    VALUE
        + match value {
            Value::String(text) => text.len(),
            Value::Array(items) => items.iter().map(|item| size(item, per_object)).sum(),
            Value::Object(fields) => {
                fields.iter().fold(per_object, |sum, (name, it)| sum + name.len() + size(it, per_object))
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => 0,
        }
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
    fn new_primary_address_replaces_the_former_one() {
        let email = |value: &str, primary: bool| json!({"value": value, "primary": primary});
        let request = json!({"Operations": [{"op": "add", "path": "emails", "value": [email("new", true)]}]});
        let user = patch(json!({"emails": [email("old", true)]}), &request).unwrap();
        assert_eq!(user["emails"], json!([email("old", false), email("new", true)]));
    }

    #[test]
    fn removal_that_identifies_no_member_is_an_error() {
        for value in [json!([{"display": "Bob"}]), json!(true)] {
            let members = members_after(json!({"op": "remove", "path": "members", "value": value}));
            assert_eq!(members.unwrap_err().status, 400, "{value}");
        }
    }

    #[test]
    fn expensive_operations_are_refused() {
        let items = json!({"op": "add", "path": "emails", "value": vec![json!({"type": "a"}); 5000]});
        let copy = json!({"op": "replace", "path": "emails[type eq \"a\"].value", "value": "x".repeat(1000)});
        let fields: Value = (0..50_000).map(|n| (format!("f{n}"), 1)).collect();
        for operations in [json!([items, copy]), json!([{"op": "add", "path": "name", "value": fields}])] {
            assert_eq!(patch(json!({"name": {}}), &json!({"Operations": operations})).unwrap_err().status, 413);
        }
    }

    #[test]
    fn large_group_takes_an_operation_for_each_member() {
        let members = |ids: std::ops::Range<u32>| -> Value { ids.map(|id| json!({"value": id.to_string()})).collect() };
        let removals = (0..500).map(|id| json!({"op": "remove", "path": format!("members[value eq \"{id}\"]")}));
        let additions =
            (20_000..20_500).map(|id| json!({"op": "add", "path": "members", "value": members(id..id + 1)}));
        let request = json!({"Operations": Value::from_iter(removals.chain(additions))});
        assert!(patch(json!({"members": members(0..20_000)}), &request).unwrap()["members"] == members(500..20_500));
    }
}
