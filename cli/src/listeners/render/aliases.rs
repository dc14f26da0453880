//! The text output of the `alias` command.

use autoradio_proto::admin::AliasInfo;
use autoradio_text::sanitize;

use crate::base::output::{
    OutputStyle,
    table::{Column, table},
};

pub(crate) fn aliases(aliases: &[AliasInfo], style: OutputStyle) -> String {
    if aliases.is_empty() {
        return "There are no aliases. To add one: radioctl alias add :8000/radio.mp3 /live.mp3\n".into();
    }
    let columns =
        [("ADDRESS", Column::Text), ("KIND", Column::Text), ("MOUNT", Column::Text), ("SHOW", Column::Truncated)];
    let row = |it: &AliasInfo| vec![it.address.clone(), it.kind.clone(), it.mount.clone(), it.show.clone()];
    table(style, &columns, aliases.iter().map(row).collect()) + &aliases.iter().map(warning).collect::<String>()
}

/// One alias after `action`, such as "Added".
pub(crate) fn alias(action: &str, alias: &AliasInfo) -> String {
    let show = if alias.show.is_empty() { String::new() } else { format!(" of the show {}", alias.show) };
    let line = format!("{action}: {} -> {} ({}{show})", alias.address, alias.mount, alias.kind);
    sanitize::line(&line) + "\n" + &warning(alias)
}

fn warning(alias: &AliasInfo) -> String {
    if alias.problem.is_empty() {
        return String::new();
    }
    sanitize::line(&format!("Warning: {} does not work: {}", alias.address, alias.problem)) + "\n"
}
