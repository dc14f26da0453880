//! Text output of `apply`.

use autoradio_proto::admin::{ApplyMountsReply, SettingChange};
use autoradio_text::sanitize;

use crate::base::output::{Colour, OutputStyle};

/// Lists the changes that were applied, or that a dry run would apply.
pub(crate) fn applied(reply: &ApplyMountsReply, dry_run: bool, style: OutputStyle) -> String {
    mount_changes(reply, style) + &notes_and_totals(reply, &reply.warnings, dry_run, style)
}

pub(crate) fn mount_changes(reply: &ApplyMountsReply, style: OutputStyle) -> String {
    let mut out = String::new();
    for change in &reply.changes {
        let subject = match (change.kind.as_str(), change.name.as_str()) {
            ("", mount) => mount.to_owned(),
            (kind, "") => format!("{kind} {}", change.item),
            (kind, mount) => format!("{kind} {} of {mount}", change.item),
        };
        out += &style.line(Colour::Bold, &format!("{} {subject}", change.action));
        out.extend(change.settings.iter().map(|setting| setting_change(setting, style)));
        if !change.password.is_empty() {
            out += &style.line(Colour::Good, &format!("  + password = {} (shown only once)", change.password));
        }
    }
    out
}

pub(crate) fn setting_change(setting: &SettingChange, style: OutputStyle) -> String {
    let sides = [(Colour::Bad, '-', &setting.old), (Colour::Good, '+', &setting.new)];
    let sides = sides.into_iter().filter(|(.., value)| !value.is_empty());
    sides.map(|(colour, sign, value)| style.line(colour, &format!("  {sign} {} = {value}", setting.name))).collect()
}

pub(crate) fn notes_and_totals(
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
        out += &style.line(Colour::Bad, &format!("The remaining changes failed: {}", reply.failure));
    }
    out
}
