//! Text output of `import`.

use autoradio_proto::admin::{ApplyMountsReply, SettingChange};
use autoradio_text::sanitize;

use crate::{
    apply::render::{mount_changes, notes_and_totals, setting_change},
    base::output::{Colour, OutputStyle, units::plural},
};

/// The changes that an import has made, or that a dry run would make.
#[derive(Clone, Debug, Default)]
pub(crate) struct ImportReport {
    /// The program that the station moves from.
    pub(crate) source: &'static str,
    pub(crate) dry_run: bool,
    pub(crate) reply: ApplyMountsReply,
    /// Further work, one line each.
    pub(crate) steps: Vec<String>,
    /// The name and the local path of each uploaded file.
    pub(crate) files: Vec<(String, String)>,
    /// The number of added listener accounts, by mount.
    pub(crate) accounts: Vec<(String, usize)>,
    /// The added bans.
    pub(crate) bans: Vec<String>,
    /// The changed cluster settings.
    pub(crate) settings: Vec<SettingChange>,
    pub(crate) notes: Vec<String>,
    pub(crate) left_out: Vec<String>,
    /// The changes that encoders and listeners need.
    pub(crate) must_change: Vec<String>,
    pub(crate) next_step: String,
}

/// Lists the changes and the notes, followed by the settings that must be changed in encoders and players.
pub(crate) fn imported(report: &ImportReport, style: OutputStyle) -> String {
    let heading = |text: String| style.paint(Colour::Bold, &sanitize::line(&text)) + "\n";
    let mut out = mount_changes(&report.reply, style);
    out.extend(report.steps.iter().cloned().map(heading));
    out.extend(report.files.iter().map(|(name, path)| heading(format!("upload {path} as file:{name}"))));
    out.extend(
        report
            .accounts
            .iter()
            .map(|(mount, count)| heading(format!("add {} to {mount}", plural(*count, "listener account")))),
    );
    if !report.bans.is_empty() {
        out += &heading(format!("add {}", plural(report.bans.len(), "ban")));
    }
    if !report.settings.is_empty() {
        out += &heading("change the cluster settings".into());
        out.extend(report.settings.iter().map(|setting| setting_change(setting, style)));
    }
    out += &notes_and_totals(&report.reply, &report.notes, report.dry_run, style);
    if !report.reply.failure.is_empty() {
        return format!("{out}Keep {} running until the import is complete.\n", report.source);
    }
    out += &format!("\n{}\n", style.wrap(&sanitize::line(&report.next_step), 0));
    if report.must_change.is_empty() {
        return out + &style.paint(Colour::Good, "Encoders and listeners need no changes.") + "\n";
    }
    out += &(style.paint(Colour::Warning, "Encoders and listeners must change the following:") + "\n");
    out.extend(report.must_change.iter().map(|text| format!("  - {}\n", style.wrap(&sanitize::line(text), 4))));
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_ends_with_what_must_change() {
        let mut report = ImportReport { accounts: vec![("/a".into(), 2)], ..ImportReport::default() };
        let text = imported(&report, OutputStyle::default());
        assert!(text.starts_with("add 2 listener accounts to /a\n") && text.ends_with("need no changes.\n"), "{text}");
        report.must_change.push("/a\u{1b}: new password".into());
        let text = imported(&report, OutputStyle::default());
        assert!(text.ends_with(": new password\n") && !text.contains('\u{1b}'), "{text}");
        report.reply.failure = "no majority".into();
        assert!(imported(&report, OutputStyle::default()).ends_with("until the import is complete.\n"));
    }
}
