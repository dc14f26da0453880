//! Merges the sources of options. In order of precedence: flags, the environment, `/etc/default`, `autoradio.toml`.

use std::path::Path;

use clap::Parser;

use super::{
    Config, EnvironmentFiles, HostFacts,
    args::{Cli, CliCommand},
    environment::takes_options,
    raft_timing, resolve, toml_file, with_environment,
};

/// Variable that names a file to read instead of [`FILE`].
const OVERRIDE: &str = "AUTORADIO_CONFIG_FILE";
const FILE: &str = "/etc/autoradio/autoradio.toml";

/// The command line, extended by the options from the environment and the files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layers {
    /// All options as command-line arguments.
    pub words: Vec<String>,
    /// How many of `words` came from the real command line.
    typed: usize,
    /// Warnings about ignored lines in the files.
    pub warnings: Vec<String>,
}

impl Layers {
    /// Reads this process's arguments and environment, and the current files.
    ///
    /// # Errors
    /// `autoradio.toml` is unreadable or invalid.
    pub fn read() -> Result<Self, String> {
        let typed = std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
        Self::of(typed, |name| std::env::var(name).ok())
    }

    fn of(typed: Vec<String>, variable: impl Fn(&str) -> Option<String>) -> Result<Self, String> {
        let count = typed.len();
        if !takes_options(&typed) {
            return Ok(Self { words: typed, typed: count, warnings: Vec::new() });
        }
        let files = EnvironmentFiles::read(&variable);
        // Under a service with its own state directory, ignore `ETCD_DATA_DIR` from the files. That directory belongs
        // to etcd, and the service cannot access it.
        let is_foreign = |name: &str| name == "ETCD_DATA_DIR" && variable("STATE_DIRECTORY").is_some();
        // An environment variable overrides the `/etc/default` files even if its value is empty.
        let lookup = |name: &str| variable(name).or(files.get(name).filter(|_| !is_foreign(name)));
        let timing_complaint = raft_timing::etcd_complaint(lookup);
        let is_ignored = |name: &str| timing_complaint.is_some() && raft_timing::ETCD_VARIABLES.contains(&name);
        let words = with_environment(typed, |name| lookup(name).filter(|_| !is_ignored(name)));
        let file = toml_file::read(Path::new(variable(OVERRIDE).as_deref().unwrap_or(FILE)))?;
        Ok(Self {
            words: with_environment(words, |name| file.get(name).cloned()),
            typed: count,
            warnings: files.warnings.into_iter().chain(timing_complaint).collect(),
        })
    }

    /// The value of an option that came from the environment or a file.
    #[must_use]
    pub fn added(&self, option: &str) -> Option<&str> {
        let flag = format!("--{option}=");
        self.words.iter().skip(self.typed).find_map(|word| word.strip_prefix(&flag))
    }
}

/// The configuration that `autoradio-node run` would have if it started now. May block on the resolver.
///
/// # Errors
/// The configuration is invalid.
pub fn reload() -> Result<Config, String> {
    let cli = Cli::try_parse_from(Layers::read()?.words);
    match cli.map_err(|error| error.to_string().lines().next().unwrap_or_default().to_owned())?.command {
        CliCommand::Run(options) => resolve(&options, &HostFacts::gather(&options)).map_err(|error| error.to_string()),
        _ => Err("only autoradio-node run can reload its configuration".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn etcds_timing_variables_apply_and_invalid_ones_only_warn() {
        let dir = tempfile::tempdir().unwrap();
        let layers = |heartbeat: &str, election: &str| {
            let variable = |name: &str| match name {
                OVERRIDE | "AUTORADIO_ENVIRONMENT_FILES" => Some(dir.path().join("none").display().to_string()),
                "ETCD_HEARTBEAT_INTERVAL" => Some(heartbeat.to_owned()),
                "ETCD_ELECTION_TIMEOUT" => Some(election.to_owned()),
                _ => None,
            };
            Layers::of(vec!["x".into(), "run".into()], variable).unwrap()
        };
        assert_eq!(layers("250", "2500").words[2..], ["--heartbeat-interval=250", "--election-timeout=2500"]);
        for invalid in [layers("250", "1000"), layers("100", "1s"), layers("0", "")] {
            assert_eq!((invalid.words.len(), invalid.warnings.len()), (2, 1), "{invalid:?}");
        }
    }

    #[test]
    fn flags_override_environment_which_overrides_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let (defaults, toml) = (dir.path().join("default"), dir.path().join("toml"));
        std::fs::write(&toml, "icecast-port = 1\nname = 'n1'\nmax-clients = 1\nbwlimit = 1").unwrap();
        std::fs::write(&defaults, "ETCD_NAME=n2\nAUTORADIO_MAX_CLIENTS=2\nETCD_DATA_DIR=/var/lib/etcd").unwrap();
        let variable = |name: &str| match name {
            OVERRIDE => Some(toml.display().to_string()),
            "AUTORADIO_ENVIRONMENT_FILES" => Some(defaults.display().to_string()),
            "AUTORADIO_MAX_CLIENTS" | "AUTORADIO_BWLIMIT" => Some("3".into()),
            "STATE_DIRECTORY" => Some("/var/lib/autoradio".into()),
            _ => None,
        };
        let words = |line: &str| Layers::of(line.split(' ').map(String::from).collect(), variable).map(|all| all.words);
        let all = words("x run --bwlimit=4").unwrap();
        assert_eq!(all[2..], ["--bwlimit=4", "--name=n2", "--max-clients=3", "--icecast-port=1"]);
        std::fs::write(&toml, "nonsense").unwrap();
        assert!(words("x run").is_err() && words("x run --help").is_ok() && words("x version").is_ok());
    }
}
