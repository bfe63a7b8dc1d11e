//! Derives the JSON Schema of a request type. The extractors check requests against it, and `openapi` publishes it.

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::Value;

/// Returns the schema of a request body. Its `required` list has the fields without a serde default.
pub fn of<T: JsonSchema>() -> Value {
    derive::<T>(SchemaSettings::draft2020_12())
}

/// Returns the name and schema of each field of a query, in declaration order.
pub fn parameters<T: JsonSchema>() -> Vec<(String, Value)> {
    // `properties` is sorted by name, but the schema for serialization lists every field in order in `required`.
    let schema = derive::<T>(SchemaSettings::draft2020_12().for_serialize());
    required(&schema).map(|name| (name.to_owned(), schema["properties"][name].clone())).collect()
}

fn derive<T: JsonSchema>(settings: SchemaSettings) -> Value {
    let mut schema =
        T::json_schema(&mut settings.with(|settings| settings.inline_subschemas = true).into_generator()).to_value();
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
