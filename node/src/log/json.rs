//! Formats log events as JSON lines.
//!
//! The formatter of `tracing-subscriber` has no hook for field values, so it cannot redact secrets in URLs. It also
//! writes a duplicate key for a field named `level` or `target`.

use std::fmt;

use autoradio_text::{redact, sanitize};
use serde_json::{Map, Value};
use tracing::{
    Event, Subscriber,
    field::{Field, Visit},
};
use tracing_subscriber::{
    fmt::{FmtContext, FormatEvent, FormatFields, format::Writer},
    registry::LookupSpan,
};

/// The keys of every line. An event field with one of these names gets a `_` suffix.
const RESERVED_KEYS: [&str; 3] = ["timestamp", "level", "target"];

/// Writes one object per line: `timestamp`, `level`, `target`, `message` and the event's other fields.
#[derive(Clone, Copy, Debug)]
pub(super) struct JsonFormat;

/// Renders one line, with secrets in URLs redacted and unsafe characters escaped.
pub(super) fn line(level: &str, target: &str, mut fields: Map<String, Value>) -> String {
    for value in fields.values_mut() {
        if let Value::String(text) = value {
            *text = redact::urls_in(text);
        }
    }
    let now = jiff::Timestamp::now().to_string();
    fields.extend(
        RESERVED_KEYS.into_iter().zip([now.as_str(), level, target]).map(|(name, value)| (name.into(), value.into())),
    );
    sanitize::json(&Value::Object(fields).to_string()) + "\n"
}

impl<S, N> FormatEvent<S, N> for JsonFormat
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(&self, _: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut fields = Fields(Map::new());
        event.record(&mut fields);
        let metadata = event.metadata();
        writer.write_str(&line(metadata.level().as_str(), metadata.target(), fields.0))
    }
}

struct Fields(Map<String, Value>);

impl Fields {
    fn put(&mut self, field: &Field, value: Value) {
        let name = field.name();
        let name = if RESERVED_KEYS.contains(&name) { format!("{name}_") } else { name.to_owned() };
        self.0.insert(name, value);
    }
}

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.put(field, format!("{value:?}").into());
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.put(field, value.into());
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.put(field, value.into());
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.put(field, value.into());
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.put(field, value.into());
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.put(field, value.into());
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;

    #[derive(Clone, Default)]
    struct Buffer(Arc<Mutex<Vec<u8>>>);

    impl std::io::Write for Buffer {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().unwrap().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn event_becomes_one_object_with_all_fields() {
        let written = Buffer::default();
        let to = written.clone();
        let subscriber = tracing_subscriber::fmt().event_format(JsonFormat).with_writer(move || to.clone()).finish();
        tracing::subscriber::with_default(subscriber, || {
            tracing::warn!(node = "host2", waited_ms = 7, level = true, error = %"no \"route\"", "it is {}", "gone\n");
        });
        let text = String::from_utf8(written.0.lock().unwrap().clone()).unwrap();
        assert_eq!(text.lines().count(), 1);
        let line: Value = serde_json::from_str(&text).unwrap();
        let values = ["level", "message", "node", "error"].map(|name| line[name].as_str().unwrap());
        assert_eq!(values, ["WARN", "it is gone\n", "host2", "no \"route\""]);
        assert_eq!((&line["waited_ms"], &line["level_"]), (&7.into(), &true.into()));
        assert!(line["timestamp"].as_str().unwrap().ends_with('Z') && line["target"].is_string());
    }
}
