//! Text output of `doctor`, `alert`, `hook` and `events`.

use std::time::Duration;

use autoradio_machine::Alert;
use autoradio_proto::admin::{AlertInfo, DeliveryInfo, FindingInfo, HookInfo};
use autoradio_text::{duration, sanitize};
use jiff::Timestamp;
use serde_json::Value;

use crate::base::output::{
    Colour, OutputStyle,
    table::{Column, table},
    units::plural,
};

/// The column at which a finding's text starts.
const INDENT: usize = 23;

/// One line per finding, with the suggested fix below it.
pub(crate) fn findings(findings: &[FindingInfo], style: OutputStyle) -> String {
    let mut out = String::new();
    for FindingInfo { topic, severity, text, cure } in findings {
        let word = match severity.as_str() {
            "ok" => style.paint(Colour::Good, "ok     "),
            "problem" => style.paint(Colour::Bad, "PROBLEM"),
            _ => style.paint(Colour::Warning, "note   "),
        };
        out += &format!("{word}  {:12}  {}\n", sanitize::line(topic), style.wrap(&sanitize::line(text), INDENT));
        for (n, line) in cure.lines().map(sanitize::line).enumerate() {
            // Only the first line of a fix is wrapped. The user is meant to copy the other lines.
            let line = if n == 0 { format!("→ {}", style.wrap(&line, INDENT + 2)) } else { format!("  {line}") };
            out += &format!("{:INDENT$}{line}\n", "");
        }
    }
    format!("{out}\n{}.\n", plural(findings.iter().filter(|it| it.severity == "problem").count(), "problem"))
}

pub(crate) fn hooks(hooks: &[HookInfo], style: OutputStyle) -> String {
    if hooks.is_empty() {
        return "No hooks. To add one: radioctl hook add source-down https://example.org/hook\n".into();
    }
    let row = |hook: &HookInfo| {
        let mount = hook.mount.clone().unwrap_or_else(|| "all".into());
        vec![hook.id.to_string(), hook.event.clone(), hook.url.clone(), mount, outcome(hook.last_delivery.as_ref())]
    };
    let columns = [
        ("ID", Column::Number),
        ("EVENT", Column::Text),
        ("URL", Column::Truncated),
        ("MOUNT", Column::Truncated),
        ("LAST DELIVERY", Column::Text),
    ];
    let failures = hooks.iter().filter_map(|hook| failure(style, "Hook", hook.id, hook.last_delivery.as_ref()?));
    table(style, &columns, hooks.iter().map(row).collect()) + &failures.collect::<String>()
}

pub(crate) fn alerts(alerts: &[AlertInfo], style: OutputStyle) -> String {
    if alerts.is_empty() {
        return "No alerts are configured. To add one: radioctl alert add --help\n".into();
    }
    let row = |alert: &AlertInfo| {
        let to =
            if alert.to.is_empty() { alert.url.clone() } else { format!("{} by {}", alert.to.join(","), alert.url) };
        vec![alert.id.to_string(), alert.channel.clone(), to, coverage(alert), outcome(alert.last_delivery.as_ref())]
    };
    let columns = [
        ("ID", Column::Number),
        ("CHANNEL", Column::Text),
        ("TO", Column::Truncated),
        ("WHEN", Column::Truncated),
        ("LAST DELIVERY", Column::Text),
    ];
    let mut out = table(style, &columns, alerts.iter().map(row).collect());
    out.extend(alerts.iter().filter_map(|alert| failure(style, "Alert", alert.id, alert.last_delivery.as_ref()?)));
    let mut incidents: Vec<_> =
        alerts.iter().flat_map(|alert| &alert.incidents).map(|it| (&it.title, it.since_ms)).collect();
    incidents.sort();
    incidents.dedup_by_key(|(title, _)| *title);
    let lines = incidents.iter().map(|(title, since_ms)| format!("{title}, since {}.", ago(*since_ms)));
    out + &lines.map(|text| style.line(Colour::Warning, &text)).collect::<String>()
}

/// The occasions on which an alert sends something.
fn coverage(alert: &AlertInfo) -> String {
    let time = |seconds: u32| duration::exact(Duration::from_secs(seconds.into()));
    if alert.channel == "heartbeat" {
        return format!("every {}", time(alert.every_s.unwrap_or(Alert::DEFAULT_EVERY_S)));
    }
    let mut parts = vec![if alert.conditions.is_empty() { "any trouble".into() } else { alert.conditions.join(",") }];
    parts.extend((!alert.mounts.is_empty()).then(|| format!("on {}", alert.mounts.join(","))));
    parts.extend(alert.delay_s.map(|delay_s| format!("after {}", time(delay_s))));
    parts.join(" ")
}

fn outcome(delivery: Option<&DeliveryInfo>) -> String {
    let describe =
        |it: &DeliveryInfo| format!("{} {}", if it.error.is_some() { "failed" } else { "ok" }, ago(it.time_ms));
    delivery.map_or_else(|| "none yet".into(), describe)
}

fn failure(style: OutputStyle, kind: &str, id: u64, delivery: &DeliveryInfo) -> Option<String> {
    Some(style.line(Colour::Bad, &format!("{kind} {id} failed on {}: {}.", delivery.node, delivery.error.as_ref()?)))
}

fn ago(time_ms: u64) -> String {
    let now_ms = Timestamp::now().as_millisecond().unsigned_abs();
    format!("{} ago", duration::show(Duration::from_secs(now_ms.saturating_sub(time_ms) / 1_000)))
}

/// One line with the event's time, type, node and mount, followed by its other fields.
pub(crate) fn event(event: &Value) -> String {
    const FIRST: [&str; 4] = ["time", "event", "node", "mount"];
    let [time, kind, node, mount] = FIRST.map(|name| event[name].as_str().unwrap_or("-"));
    let others =
        event.as_object().into_iter().flatten().filter(|(name, _)| !FIRST.contains(&name.as_str()) && *name != "id");
    let others: String = others.map(|(name, value)| format!(" {name}={value}")).collect();
    sanitize::line(&format!("{time}  {kind:12}  {node}  {mount} {others}")) + "\n"
}
