//! Generates the console's TypeScript declarations from the OpenAPI document, and fails if they are out of date.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use crate::{BASE, routes};

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../console/api.d.ts");
const HEAD: &str =
    "// Generated from the OpenAPI document. To update: UPDATE_DOCS=1 cargo test -p autoradio-api console_types";

#[derive(Clone, Copy, PartialEq)]
enum Direction {
    /// The console may omit optional fields. Types are written out in place.
    Request,
    /// The API serializes every field, and an unset one as `null`. Types keep their names.
    Response,
}

struct Types<'a> {
    schemas: &'a Map<String, Value>,
    /// The definition of each schema that a response uses.
    named: BTreeMap<&'a str, String>,
}

fn elements(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn join(parts: impl Iterator<Item = String>, separator: &str) -> String {
    parts.collect::<Vec<_>>().join(separator)
}

fn field(name: &str, is_required: bool, kind: &str) -> String {
    format!("{name}{}: {kind}", if is_required { "" } else { "?" })
}

impl Types<'_> {
    fn of(&mut self, schema: &Value, direction: Direction) -> String {
        let (schemas, reference) = (self.schemas, schema["$ref"].as_str().and_then(|it| it.rsplit('/').next()));
        // utoipa copies the schema of a page's items instead of referring to it.
        let found = schemas.iter().find(|(name, named)| reference == Some(name.as_str()) || *named == schema);
        let Some((name, named)) = found else { return self.definition(schema, direction) };
        let definition = self.definition(named, direction);
        if direction == Direction::Request {
            return definition;
        }
        self.named.insert(name, definition);
        name.clone()
    }

    fn definition(&mut self, schema: &Value, direction: Direction) -> String {
        for (key, operator) in [("oneOf", " | "), ("allOf", " & ")] {
            if schema[key].is_array() {
                return join(elements(&schema[key]).map(|part| self.of(part, direction)), operator);
            }
        }
        if schema["enum"].is_array() {
            return join(elements(&schema["enum"]).map(Value::to_string), " | ");
        }
        let kinds = schema["type"].as_array().map_or(std::slice::from_ref(&schema["type"]), Vec::as_slice);
        let types = kinds.iter().map(|kind| match kind.as_str() {
            Some("string") if schema["format"] == "binary" => "Blob".to_owned(),
            Some("integer") => "number".to_owned(),
            Some(name @ ("string" | "number" | "boolean" | "null")) => name.to_owned(),
            Some("array") => format!("Array<{}>", self.of(&schema["items"], direction)),
            Some("object") if schema["properties"].is_object() => {
                let fields = entries(&schema["properties"]).map(|(name, property)| {
                    let is_required = elements(&schema["required"]).any(|it| it == name.as_str());
                    field(name, is_required || direction == Direction::Response, &self.of(property, direction))
                });
                format!("{{ {} }}", join(fields, "; "))
            }
            _ => panic!("add a TypeScript type for the schema {schema}"),
        });
        join(types, " | ")
    }

    /// Every body that is not JSON is a `Blob`.
    fn body(&mut self, message: &Value, direction: Direction) -> Option<String> {
        let json = message.get("content")?.get("application/json");
        Some(json.map_or_else(|| "Blob".to_owned(), |json| self.of(&json["schema"], direction)))
    }

    fn operation(&mut self, operation: &Value) -> String {
        let parameters = elements(&operation["parameters"]).filter(|it| it["in"] == "query").map(|it| {
            let name = it["name"].as_str().expect("a parameter's name");
            field(name, it["required"] == true, &self.of(&it["schema"], Direction::Request))
        });
        let query = join(parameters, "; ");
        let body = self.body(&operation["requestBody"], Direction::Request).unwrap_or_else(|| "undefined".to_owned());
        let mut successes = entries(&operation["responses"]).filter(|(status, _)| status.starts_with('2'));
        let reply = successes.find_map(|(_, it)| self.body(it, Direction::Response));
        format!("{{ query: {{{query}}}; body: {body}; reply: {} }}", reply.as_deref().unwrap_or("null"))
    }
}

/// One line per schema, and one per operation. An operation's key has `{}` in place of each path parameter.
fn declarations(document: &Value) -> String {
    let schemas = document["components"]["schemas"].as_object().expect("the document's schemas");
    let mut types = Types { schemas, named: BTreeMap::new() };
    types.of(&schemas["Problem"], Direction::Response);
    let mut lines = Vec::new();
    for (path, methods) in entries(&document["paths"]) {
        let segments = path[BASE.len() + 1..].split('/').map(|it| if it.starts_with('{') { "{}" } else { it });
        let path = join(segments.map(str::to_owned), "/");
        for (method, operation) in entries(methods) {
            lines.push(format!("    \"{} {path}\": {};\n", method.to_uppercase(), types.operation(operation)));
        }
    }
    let named = join(types.named.iter().map(|(name, definition)| format!("  type {name} = {definition};")), "\n");
    format!("{HEAD}\ndeclare namespace Api {{\n{named}\n  interface Operations {{\n{}  }}\n}}\n", lines.concat())
}

#[test]
fn declarations_are_current() {
    let mut document = serde_json::to_value(routes().1).unwrap();
    // Other crates' features decide whether serde_json keeps the order of insertion.
    document.sort_all_objects();
    let generated = declarations(&document);
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(FILE, &generated).unwrap();
    }
    let is_current = std::fs::read_to_string(FILE).unwrap() == generated;
    assert!(is_current, "node/admin/console/api.d.ts is out of date: run this test with UPDATE_DOCS=1");
}
