//! Text output of `doctor`, `apply`, `hook` and `events`.

use autoradio_proto::admin::{ApplyMountsReply, FindingInfo, HookInfo, SettingChange};
use serde_json::Value;

use super::{
    Colour, OutputStyle,
    table::{Column, table},
    units::plural,
};
use crate::sanitize;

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

/// Lists the changes that were applied, or that a dry run would apply.
pub(crate) fn applied(reply: &ApplyMountsReply, dry_run: bool, style: OutputStyle) -> String {
    mount_changes(reply, style) + &notes_and_totals(reply, &reply.warnings, dry_run, style)
}

fn line(style: OutputStyle, colour: Colour, text: &str) -> String {
    style.paint(colour, &sanitize::line(text)) + "\n"
}

pub(super) fn mount_changes(reply: &ApplyMountsReply, style: OutputStyle) -> String {
    let mut out = String::new();
    for change in &reply.changes {
        out += &line(style, Colour::Bold, &format!("{} {}", change.action, change.name));
        out.extend(change.settings.iter().map(|setting| setting_change(setting, style)));
        if !change.password.is_empty() {
            out += &line(style, Colour::Good, &format!("  + password = {} (shown only once)", change.password));
        }
    }
    out
}

pub(super) fn setting_change(setting: &SettingChange, style: OutputStyle) -> String {
    let sides = [(Colour::Bad, '-', &setting.old), (Colour::Good, '+', &setting.new)];
    let sides = sides.into_iter().filter(|(.., value)| !value.is_empty());
    sides.map(|(colour, sign, value)| line(style, colour, &format!("  {sign} {} = {value}", setting.name))).collect()
}

pub(super) fn notes_and_totals(
    reply: &ApplyMountsReply,
    notes: &[String],
    dry_run: bool,
    style: OutputStyle,
) -> String {
    let mut out = String::new();
    out.extend(notes.iter().map(|note| format!("! {}\n", style.wrap(&sanitize::line(note), 2))));
    let [new, changed, gone] =
        ["create", "change", "delete"].map(|action| reply.changes.iter().filter(|it| it.action == action).count());
    let same = reply.unchanged;
    out += &match dry_run {
        true => {
            format!(
                "{new} to create, {changed} to change, {gone} to delete, {same} unchanged. Dry run: nothing was applied.\n"
            )
        }
        false => format!("{new} created, {changed} changed, {gone} deleted, {same} unchanged.\n"),
    };
    if !reply.failure.is_empty() {
        out += &line(style, Colour::Bad, &format!("The remaining changes failed: {}", reply.failure));
    }
    out
}

pub(crate) fn hooks(hooks: &[HookInfo], style: OutputStyle) -> String {
    if hooks.is_empty() {
        return "No hooks. To add one: radioctl hook add source-down https://example.org/hook\n".into();
    }
    let rows = hooks.iter().map(|hook| vec![hook.id.to_string(), hook.event.clone(), hook.url.clone()]).collect();
    table(style, &[("ID", Column::Number), ("EVENT", Column::Text), ("URL", Column::Truncated)], rows)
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
