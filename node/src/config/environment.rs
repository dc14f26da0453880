//! Appends options from the environment to the command line.
//!
//! clap's `env` feature is not used, because etcd's options have two variable names and an empty variable must count as
//! unset (as in `/etc/default` files). This module can also be tested without starting a process.

use clap::CommandFactory;

use super::args::Cli;

/// etcd's own options, which are also read as `ETCD_*`.
pub(super) const ETCD: [&str; 19] = [
    "auth-token-ttl",
    "heartbeat-interval",
    "election-timeout",
    "name",
    "data-dir",
    "listen-peer-urls",
    "listen-client-urls",
    "initial-advertise-peer-urls",
    "advertise-client-urls",
    "initial-cluster",
    "initial-cluster-state",
    "initial-cluster-token",
    "quota-backend-bytes",
    "auto-compaction-mode",
    "auto-compaction-retention",
    "cert-file",
    "key-file",
    "trusted-ca-file",
    "client-cert-auth",
];

/// Subcommands that take options.
const WITH_OPTIONS: [&str; 3] = ["run", "init", "join"];

/// Whether options from the environment and the configuration files should be added to this command line. They are not
/// added if it contains `--help`, so that help works even when the files are invalid.
pub(super) fn takes_options(arguments: &[String]) -> bool {
    arguments.get(1).is_some_and(|word| WITH_OPTIONS.contains(&word.as_str()))
        && !arguments.iter().any(|word| word == "--help" || word == "-h")
}

/// Appends the options that the environment sets and the command line does not. `AUTORADIO_*` takes precedence over
/// `ETCD_*`. Empty variables count as unset.
#[must_use]
pub fn with_environment(arguments: Vec<String>, variable: impl Fn(&str) -> Option<String>) -> Vec<String> {
    let Some(command) = arguments.get(1).filter(|_| takes_options(&arguments)) else {
        return arguments;
    };
    let cli = Cli::command();
    let options = cli.find_subcommand(command).into_iter().flat_map(clap::Command::get_arguments);
    let mut all = arguments.clone();
    for long in options.filter_map(clap::Arg::get_long) {
        let flag = format!("--{long}");
        if arguments
            .iter()
            .any(|word| word.strip_prefix(&flag).is_some_and(|rest| rest.is_empty() || rest.starts_with('=')))
        {
            continue;
        }
        let value_of = |name: String| {
            let value = variable(&name).filter(|value| !value.trim().is_empty())?;
            Some(if name == "DOMAIN" { bare_domain(&value) } else { value })
        };
        if let Some(value) = variables_of(long).into_iter().find_map(value_of) {
            all.push(format!("{flag}={}", value.trim()));
        }
    }
    all
}

/// The variables that set an option, in order of precedence.
pub(super) fn variables_of(option: &str) -> Vec<String> {
    let name = option.replace('-', "_").to_uppercase();
    let etcd = ETCD.contains(&option).then(|| format!("ETCD_{name}"));
    let bare = (option == "domain").then(|| name.clone());
    std::iter::once(format!("AUTORADIO_{name}")).chain(etcd).chain(bare).collect()
}

/// Strips `--domain=` from the value, because the original autoradio writes `DOMAIN="--domain=example.com"` in
/// `/etc/default/autoradio`.
fn bare_domain(value: &str) -> String {
    value.trim().trim_start_matches("--domain").trim_start_matches(['=', ' ']).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(arguments: &[&str], variables: &[(&str, &str)]) -> Vec<String> {
        let arguments = arguments.iter().map(|word| (*word).to_owned()).collect();
        let find =
            |name: &str| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned());
        with_environment(arguments, find)
    }

    #[test]
    fn flag_overrides_autoradio_variable_overrides_etcd_variable() {
        let both = [("AUTORADIO_NAME", "ours"), ("ETCD_NAME", "theirs")];
        assert_eq!(with(&["x", "run", "--name=mine"], &both), ["x", "run", "--name=mine"]);
        assert_eq!(with(&["x", "run", "--name", "mine"], &both), ["x", "run", "--name", "mine"]);
        assert_eq!(with(&["x", "run"], &both), ["x", "run", "--name=ours"]);
        assert_eq!(with(&["x", "run"], &both[1..]), ["x", "run", "--name=theirs"]);
    }

    #[test]
    fn only_etcd_options_have_etcd_variables() {
        assert_eq!(with(&["x", "run"], &[("ETCD_DOMAIN", "a.example"), ("ETCD_HOLD", "1s")]), ["x", "run"]);
        assert_eq!(with(&["x", "join", "h"], &[("ETCD_DATA_DIR", "/d")]), ["x", "join", "h", "--data-dir=/d"]);
    }

    #[test]
    fn empty_variables_and_other_commands_add_nothing() {
        assert_eq!(with(&["x", "run"], &[("AUTORADIO_NAME", " ")]), ["x", "run"]);
        assert_eq!(with(&["x", "version"], &[("AUTORADIO_NAME", "a")]), ["x", "version"]);
    }

    #[test]
    fn legacy_domain_variable_is_accepted() {
        for value in ["--domain=radio.example", "--domain radio.example", "radio.example"] {
            assert_eq!(with(&["x", "run"], &[("DOMAIN", value)]), ["x", "run", "--domain=radio.example"]);
        }
    }
}
