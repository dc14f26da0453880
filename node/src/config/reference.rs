//! Generates `docs/reference/daemon.md` from the command-line definition, and checks that the page is current.

use std::{fs, path::Path};

use autoradio_machine::Setting;
use clap::{Arg, Args, Command, CommandFactory};

use super::{
    args::{Cli, Options},
    environment::ETCD,
};

const INTRODUCTION: &str = "\
# autoradio-node

<!-- Generated from node/src/config/args.rs. To update: UPDATE_DOCS=1 cargo test -p autoradio-node --lib reference -->

The daemon reads each option from the first of these sources that sets it:

1. The command line.
2. The environment. An `AUTORADIO_*` variable takes precedence over its `ETCD_*` equivalent.
3. `/etc/default/autoradio`, then `/etc/default/etcd`, for variables that the environment does not set.
4. `/etc/autoradio/autoradio.toml`.

A cluster-wide option has no TOML key. It takes effect when the cluster is created, and `radioctl cluster set` changes it
later. [Durations and sizes](values.md) may have a unit, as in `2m` or `4GiB`.

## Commands

| Command | Description |
|---|---|
";

const OPTIONS_HEAD: &str = "\
| Flag | Environment | TOML key | Default | Description |
|---|---|---|---|---|
";

/// Escapes text for a table cell, and restores the final full stop that clap strips from help texts.
fn sentence(text: &str) -> String {
    let text = text.trim().trim_end_matches('.');
    format!("{}.", text.replace('|', "\\|").replace('*', "\\*").replace('<', "&lt;"))
}

/// Returns an option's default value and its description. A computed default is taken from the `[default: …]` at the
/// end of the help text.
fn default_and_help(arg: &Arg) -> (String, String) {
    let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
    let (help, default) = match (help.split_once(" [default: "), arg.get_default_values().first()) {
        (Some((help, default)), _) => (help, default.trim_end_matches([']', '.']).to_owned()),
        (None, Some(default)) => (help.as_str(), format!("`{}`", default.to_string_lossy())),
        (None, None) => (help.as_str(), String::new()),
    };
    let values = arg.get_possible_values();
    let described = values
        .iter()
        .filter_map(|value| Some(format!(" `{}`: {}", value.get_name(), sentence(&value.get_help()?.to_string()))));
    (default, std::iter::once(sentence(help)).chain(described).collect())
}

fn variables(long: &str) -> String {
    let name = long.replace('-', "_").to_uppercase();
    let mut all = vec![format!("`AUTORADIO_{name}`")];
    all.extend(ETCD.contains(&long).then(|| format!("`ETCD_{name}`")));
    all.extend((long == "domain").then(|| "`DOMAIN`".to_owned()));
    all.join(", ")
}

fn option_row(arg: &Arg) -> Option<String> {
    let long = arg.get_long().filter(|_| !arg.is_hide_set())?;
    let key = if Setting::from_name(long).is_ok() { String::new() } else { format!("`{long}`") };
    let (default, help) = default_and_help(arg);
    Some(format!("| `--{long}` | {} | {key} | {default} | {help} |\n", variables(long)))
}

/// The rows for the arguments that only this command has.
fn argument_rows(command: &Command, shared: &Command) -> String {
    let is_own = |arg: &&Arg| !arg.is_hide_set() && shared.get_arguments().all(|other| other.get_id() != arg.get_id());
    let row = |arg: &Arg| {
        let name = arg.get_long().map_or_else(|| arg.get_id().as_str().to_uppercase(), |long| format!("--{long}"));
        let has_variable = command.get_arguments().any(|arg| arg.get_long() == Some("data-dir"));
        let variables = arg.get_long().filter(|_| has_variable).map(variables).unwrap_or_default();
        let (default, help) = default_and_help(arg);
        format!("| `{}` | `{name}` | {variables} | {default} | {help} |\n", command.get_name())
    };
    command.get_arguments().filter(is_own).map(row).collect()
}

fn page() -> String {
    let (cli, shared) = (Cli::command(), Options::augment_args(Command::new("run")));
    let commands = || cli.get_subcommands().filter(|command| !command.is_hide_set());
    let mut page = INTRODUCTION.to_owned();
    page.extend(commands().map(|command| {
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        format!("| `autoradio-node {}` | {} |\n", command.get_name(), sentence(&about))
    }));
    page.push_str("\n## Arguments of single commands\n\n");
    page.push_str("| Command | Argument | Environment | Default | Description |\n|---|---|---|---|---|\n");
    page.extend(commands().map(|command| argument_rows(command, &shared)));
    page.push_str("\n## Options of `run`, `init` and `join`\n\n");
    page.push_str(OPTIONS_HEAD);
    page.extend(shared.get_arguments().filter_map(option_row));
    page
}

#[test]
fn daemon_reference_is_current() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/daemon.md");
    if std::env::var_os("UPDATE_DOCS").is_some() {
        fs::write(&path, page()).unwrap();
    }
    let written = fs::read_to_string(&path).unwrap_or_default();
    assert!(written == page(), "docs/reference/daemon.md is out of date: run this test with UPDATE_DOCS=1");
}
