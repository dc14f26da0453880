//! Generates `docs/reference/radioctl.md` from the clap definitions, and checks that the committed page is current.

use std::{fs, path::Path};

use clap::{Arg, Args, Command};

use crate::{base::options::Settings, help};

const INTRO: &str = "\
# radioctl

<!-- Generated from the code. To update: UPDATE_DOCS=1 cargo test -p radioctl reference -->

`radioctl COMMAND --help` prints the same information for one command. `TIME` is a
[duration or a point in time](values.md). Every command accepts these options:
";

/// Escapes help text for Markdown, on one line.
fn escape(text: &str) -> String {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    text.replace('|', "\\|").replace('<', "&lt;").replace('*', "\\*")
}

/// An argument as it is typed: `-o, --output OUTPUT` or `NAME`.
fn syntax(arg: &Arg) -> String {
    let value = arg.get_value_names().and_then(<[_]>::first).filter(|_| arg.get_action().takes_values());
    let short = arg.get_short().map(|short| format!("-{short},"));
    let words = [short, arg.get_long().map(|long| format!("--{long}")), value.map(ToString::to_string)];
    let words = words.into_iter().flatten().collect::<Vec<_>>();
    match words.split_last() {
        Some((value, names)) if arg.is_require_equals_set() => format!("{}[={value}]", names.join(" ")),
        _ => words.join(" "),
    }
}

fn row(arg: &Arg) -> String {
    let mut text = arg.get_long_help().or(arg.get_help()).map(ToString::to_string).unwrap_or_default();
    if arg.get_action().takes_values() {
        let values: Vec<_> = arg.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect();
        if !values.is_empty() {
            text += &format!(" [values: {}]", values.join(", "));
        }
        text.extend(arg.get_default_values().iter().map(|value| format!(" [default: {}]", value.to_string_lossy())));
    }
    text.extend(arg.get_env().map(|name| format!(" [env: {}]", name.to_string_lossy())));
    format!("| `{}` | {} |\n", syntax(arg).replace('|', "\\|"), escape(&text))
}

/// The visible arguments of a command. The mount settings are one row, because they have their own page.
fn table(command: &Command) -> String {
    let settings = Settings::augment_args(Command::new("settings"));
    let is_setting =
        |arg: &&Arg| settings.get_arguments().any(|it| (it.get_id(), it.get_help()) == (arg.get_id(), arg.get_help()));
    let visible = command.get_arguments().filter(|arg| !arg.is_hide_set() && arg.get_id() != "help");
    let (settings, own): (Vec<_>, Vec<_>) = visible.partition(is_setting);
    let mut rows: String = own.into_iter().map(row).collect();
    if !settings.is_empty() {
        rows += "| `--SETTING VALUE` | Any [mount setting](settings.md#mount-settings) |\n";
    }
    if rows.is_empty() { rows } else { format!("\n| Argument | Meaning |\n|---|---|\n{rows}") }
}

/// The text below the options in `--help`. For a subcommand the last line is omitted, because all subcommands share it.
fn notes(command: &Command, is_subcommand: bool) -> String {
    let text = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let text = if is_subcommand { text.rsplit_once('\n').map_or("", |(own, _)| own) } else { &text }.trim();
    if text.is_empty() { String::new() } else { format!("\n```text\n{text}\n```\n") }
}

/// Appends a section for each command below `parent` that can run without a subcommand.
fn sections(parent: &Command, prefix: &str, page: &mut String) {
    for command in parent.get_subcommands().filter(|it| it.get_name() != "help" && !it.is_hide_set()) {
        let name = format!("{prefix}{}", command.get_name());
        if !command.is_subcommand_required_set() {
            *page += &section(command, &name);
        }
        sections(command, &format!("{name} "), page);
    }
}

fn section(command: &Command, name: &str) -> String {
    let about = command.get_long_about().or(command.get_about()).map(ToString::to_string).unwrap_or_default();
    let aliases: String = command.get_visible_aliases().map(|alias| format!(" Alias: `{alias}`.")).collect();
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage: ").replace(" [OPTIONS]", "");
    let heading = format!("\n## {name}\n\n`{usage}`\n\n{}.{aliases}\n", escape(about.trim_end_matches('.')));
    heading + &table(command) + &notes(command, true)
}

#[test]
fn radioctl_reference_is_current() {
    let command = help::command();
    let mut page = format!("{INTRO}{}{}", table(&command), notes(&command, false));
    sections(&command, "", &mut page);
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/radioctl.md");
    if std::env::var_os("UPDATE_DOCS").is_some() {
        fs::write(&path, &page).unwrap();
    }
    let committed = fs::read_to_string(&path).unwrap();
    assert!(committed == page, "docs/reference/radioctl.md is out of date: run this test with UPDATE_DOCS=1");
}
