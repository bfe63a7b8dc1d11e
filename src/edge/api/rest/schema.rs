//! Derives the JSON Schema of a request type. The extractors check requests against it, and `openapi` publishes it.

use schemars::generate::{Contract, SchemaSettings};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::Value;

/// Returns the schema of a request body. Its `required` list has the fields without a serde default.
pub fn of<T: JsonSchema>() -> Value {
    derive(T::json_schema, Contract::Deserialize)
}

/// Returns the name and schema of each field of a query, in declaration order.
pub fn parameters<T: JsonSchema>() -> Vec<(String, Value)> {
    // `properties` is sorted by name, but the schema for serialization lists every field in order in `required`.
    required_fields(&derive(T::json_schema, Contract::Serialize))
}

fn required_fields(schema: &Value) -> Vec<(String, Value)> {
    required(schema).map(|name| (name.to_owned(), schema["properties"][name].clone())).collect()
}

fn derive(generate: fn(&mut SchemaGenerator) -> Schema, contract: Contract) -> Value {
    let mut settings = SchemaSettings::draft2020_12();
    (settings.inline_subschemas, settings.contract) = (true, contract);
    let mut schema = generate(&mut settings.into_generator()).to_value();
    super::bounds::declare(&mut schema);
    schema
}

/// Returns the required properties of an object.
pub fn required(schema: &Value) -> impl Iterator<Item = &str> {
    schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str)
}

/// Returns a schema's type, or the first type if it allows several.
pub fn type_of(schema: &Value) -> &str {
    schema["type"].as_str().or(schema["type"][0].as_str()).unwrap_or_default()
}
