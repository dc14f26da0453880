//! Lists the settings in which two mounts differ, with secrets redacted. It compares their stored JSON, so a new
//! setting needs no code here.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::Mount;
use autoradio_proto::admin::SettingChange;
use autoradio_text::redact;
use serde_json::Value;

pub(super) fn difference(old: &Mount, new: &Mount) -> Vec<SettingChange> {
    let [old, new] = [old, new].map(|mount| {
        let mut settings = BTreeMap::new();
        flatten("", serde_json::to_value(mount).expect("a mount always serializes"), &mut settings);
        settings
    });
    let names: BTreeSet<_> = old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name)).collect();
    let change = |name: &String| {
        let [old, new] =
            [&old, &new].map(|all| all.get(name).map(|value| redacted(name, value.clone())).unwrap_or_default());
        SettingChange { name: name.trim_end_matches("_ms").trim_end_matches("_s").replace('_', "-"), old, new }
    };
    names.into_iter().map(change).collect()
}

/// Collects the values that are set, under dotted names such as `relay.urls`.
fn flatten(name: &str, value: Value, into: &mut BTreeMap<String, Value>) {
    match value {
        Value::Object(fields) => {
            for (field, value) in fields {
                flatten(format!("{name}.{field}").trim_start_matches('.'), value, into);
            }
        }
        Value::Null | Value::Bool(false) => {}
        Value::Array(none) if none.is_empty() => {}
        Value::String(none) if none.is_empty() => {}
        value => drop(into.insert(name.to_owned(), value)),
    }
}

fn redacted(name: &str, mut value: Value) -> String {
    redact::json(name, &mut value);
    format_value(name, &value)
}

fn format_value(name: &str, value: &Value) -> String {
    if let Some(seconds) = value.as_u64().filter(|_| name.ends_with("_s")) {
        return autoradio_machine::format_time(seconds.saturating_mul(1_000));
    }
    match (value, value.as_u64().filter(|_| name.ends_with("_ms"))) {
        (_, Some(ms)) if ms % 1_000 == 0 => format!("{}s", ms / 1_000),
        (_, Some(ms)) => format!("{ms}ms"),
        (Value::String(text), _) => text.clone(),
        (Value::Array(values), _) => {
            values.iter().map(|value| format_value(name, value)).collect::<Vec<_>>().join(", ")
        }
        (other, _) => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Relay;

    use super::*;

    #[test]
    fn changed_url_password_is_reported_but_redacted() {
        let mount = |password: &str, burst_ms| {
            let urls = vec![format!("http://a:{password}@b.test/c?token={password}")];
            Mount { relay: Some(Relay { urls, on_demand: false, allow_private: false }), burst_ms, ..Mount::default() }
        };
        let found = difference(&mount("one", Some(2_000)), &mount("two", None));
        let found: Vec<_> = found.iter().map(|it| format!("{} {}>{}", it.name, it.old, it.new)).collect();
        assert_eq!(found, ["burst 2s>", "relay.urls http://…@b.test/c?…>http://…@b.test/c?…"]);
    }
}
