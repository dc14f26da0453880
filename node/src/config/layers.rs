//! Merges the sources of options. In order of precedence: flags, the environment, `/etc/default`, `autoradio.toml`.

use std::{collections::BTreeMap, path::Path};

use autoradio_runtime::input;
use autoradio_text::file::{
    TextFile,
    environment::{self, Quotes},
};
use clap::{Parser, error::ContextKind};

use super::{
    Config, ConfigError, EnvironmentFiles, HostFacts,
    args::{Cli, CliCommand},
    environment::{takes_options, variables_of},
    files::{self, Entry},
    raft_timing, resolve,
    toml_file::{self, TomlFile},
    variable_names::{self, Warning},
    with_environment,
};

/// Variable that names a file to read instead of [`FILE`].
const OVERRIDE: &str = "AUTORADIO_CONFIG_FILE";
const FILE: &str = "/etc/autoradio/autoradio.toml";

/// The options from the command line, combined with those from the environment and the configuration files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layers {
    /// All options, in the form of command-line arguments.
    pub words: Vec<String>,
    /// Warnings about ignored variables and lines.
    pub warnings: Vec<Warning>,
    /// The line that set each option, for the options that came from a file.
    origins: BTreeMap<String, Entry>,
    sources: Sources,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Sources {
    typed: Vec<String>,
    environment: Environment,
    files: EnvironmentFiles,
    toml: TomlFile,
}

/// The process's environment. The `Debug` output omits it, because it may hold the secrets of other programs.
#[derive(Clone, Default, PartialEq, Eq)]
struct Environment(BTreeMap<String, String>);

impl std::fmt::Debug for Environment {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Environment").finish_non_exhaustive()
    }
}

impl Layers {
    /// Reads this process's arguments and environment, and the current files.
    ///
    /// # Errors
    /// `autoradio.toml` is unreadable or invalid.
    pub fn read() -> Result<Self, String> {
        Self::read_again(None)
    }

    /// Like [`Self::read`], but returns `before` if nothing has changed. Merging costs far more than reading.
    ///
    /// # Errors
    /// `autoradio.toml` is unreadable or invalid.
    pub fn read_again(before: Option<Self>) -> Result<Self, String> {
        let sources =
            Self::sources(std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect(), None)?;
        Ok(before.filter(|before| before.sources == sources).unwrap_or_else(|| sources.merge()))
    }

    /// Reads what `run` would read with these options, with `file` in place of the installed file of its kind.
    pub(super) fn read_for_check(file: Option<&Path>, options: Vec<String>) -> Result<Self, String> {
        let typed = ["autoradio-node", "run"].map(String::from).into_iter().chain(options).collect();
        Ok(Self::sources(typed, file.map(replacing).transpose()?)?.merge())
    }

    /// The node's configuration. It changes no file, and may block on the resolver.
    pub(super) fn resolve(&self) -> Result<Config, String> {
        let first_line = |error| {
            self.explain_usage(&error).lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned()
        };
        match Cli::try_parse_from(&self.words).map_err(first_line)?.command {
            CliCommand::Run(options) | CliCommand::Init(options) | CliCommand::Join { options, .. } => {
                resolve(&options, &HostFacts::inspect(&options)).map_err(|error| self.explain(&error))
            }
            _ => Err("this command runs no node".into()),
        }
    }

    /// `variable` overrides the process's environment.
    fn sources(typed: Vec<String>, variable: Option<(&str, String)>) -> Result<Sources, String> {
        let (mut environment, mut unreadable) = (BTreeMap::new(), Vec::new());
        for (name, value) in std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value))) {
            match value.into_string() {
                Ok(value) => drop(environment.insert(name, value)),
                Err(_) => unreadable.extend(variable_names::not_utf_8(&name)),
            }
        }
        // The argument is not shown, because it may be a secret.
        let changed = std::env::args_os().enumerate().skip(1).filter(|(_, word)| word.to_str().is_none());
        unreadable.extend(changed.map(|(number, _)| {
            Warning::mistake(format!(
                "argument {number} is not valid UTF-8, so its invalid bytes are read as U+FFFD, even in a path; use a UTF-8 name"
            ))
        }));
        environment.extend(variable.map(|(name, value)| (name.to_owned(), value)));
        let mut sources = Sources::of(typed, environment)?;
        sources.files.warnings.extend(unreadable);
        Ok(sources)
    }

    /// Returns an option's value if it was set in the environment or in a file.
    #[must_use]
    pub fn added(&self, option: &str) -> Option<&str> {
        let flag = format!("--{option}=");
        self.words.iter().skip(self.sources.typed.len()).find_map(|word| word.strip_prefix(&flag))
    }

    /// Formats an invalid option. If a file set the option, the message names the file, the line and the variable.
    #[must_use]
    pub fn explain(&self, error: &ConfigError) -> String {
        match self.origins.get(error.option) {
            Some(Entry { location, name, .. }) => format!("{location}: {name} sets {error}"),
            None => error.to_string(),
        }
    }

    /// Like [`Self::explain`], for an error from parsing [`Self::words`].
    #[must_use]
    pub fn explain_usage(&self, error: &clap::Error) -> String {
        let ((shown, option), message) = (invalid_argument(error), error.to_string());
        let Some(Entry { location, name, .. }) = self.origins.get(&option) else { return message };
        format!("error: {location}: {}", message.trim_start_matches("error: ").replacen(&shown, name, 1))
    }
}

/// The argument that an error is about, in two forms: as clap shows it, such as `--hold <HOLD>`, and as a bare name.
fn invalid_argument(error: &clap::Error) -> (String, String) {
    let shown = error.get(ContextKind::InvalidArg).map(ToString::to_string).unwrap_or_default();
    let option = shown.trim_start_matches('-').split([' ', '=', '[']).next().unwrap_or_default().to_owned();
    (shown, option)
}

impl Sources {
    fn of(typed: Vec<String>, environment: BTreeMap<String, String>) -> Result<Self, String> {
        if !takes_options(&typed) {
            return Ok(Self { typed, ..Self::default() });
        }
        let files = EnvironmentFiles::read(|name| environment.get(name).cloned());
        let toml = toml_file::read(Path::new(environment.get(OVERRIDE).map_or(FILE, String::as_str)))?;
        Ok(Self { typed, environment: Environment(environment), files, toml })
    }

    /// A variable's value, and its line if it came from a file. An environment variable overrides the `/etc/default`
    /// files even if its value is empty.
    fn variable(&self, name: &str) -> Option<(&String, Option<&Entry>)> {
        // Under a service with its own state directory, ignore `ETCD_DATA_DIR` from the files. That directory belongs
        // to etcd, and the service cannot access it.
        let is_foreign = name == "ETCD_DATA_DIR" && self.environment.0.contains_key("STATE_DIRECTORY");
        let in_file = || self.files.entry(name).filter(|_| !is_foreign).map(|entry| (&entry.value, Some(entry)));
        self.environment.0.get(name).map(|value| (value, None)).or_else(in_file)
    }

    fn timing_warning(&self) -> Option<Warning> {
        let complaint = raft_timing::etcd_complaint(|name| Some(self.variable(name)?.0.clone()))?;
        let entry = raft_timing::ETCD_VARIABLES.into_iter().find_map(|name| self.variable(name)?.1);
        Some(Warning::note(entry.map_or_else(String::new, |entry| format!("{}: ", entry.location)) + &complaint))
    }

    fn merge(self) -> Layers {
        let timing_warning = self.timing_warning();
        let is_ignored = |name: &str| timing_warning.is_some() && raft_timing::ETCD_VARIABLES.contains(&name);
        let variable =
            |name: &str| self.variable(name).filter(|(value, _)| !is_ignored(name) && !value.trim().is_empty());
        let words = with_environment(self.typed.clone(), |name| Some(variable(name)?.0.clone()));
        let words = with_environment(words, |name| self.toml.get(name));
        let origin = |word: &String| {
            let option = word.strip_prefix("--")?.split_once('=')?.0;
            let names = variables_of(option);
            let entry = match names.iter().find_map(|name| variable(name)) {
                Some((_, entry)) => entry,
                None => names.iter().find_map(|name| self.toml.entries.get(name)),
            };
            Some((option.to_owned(), entry?.clone()))
        };
        let origins = words.iter().skip(self.typed.len()).filter_map(origin).collect();
        let misspelt = self.environment.0.keys().filter_map(|name| variable_names::in_environment(name));
        let in_files = self.files.warnings.iter().chain(&self.toml.warnings).cloned();
        let warnings = misspelt.chain(in_files).chain(timing_warning).collect();
        Layers { words, warnings, origins, sources: self }
    }
}

/// The configuration that `autoradio-node run` would have if it started now. May block on the resolver.
///
/// # Errors
/// The configuration is invalid.
pub fn reload() -> Result<Config, String> {
    Layers::read()?.resolve()
}

/// The variable that makes the daemon read `file`, with its value. Ansible's temporary files have no telling name, so
/// the content decides: variables are in upper case, and the keys of `autoradio.toml` are not.
fn replacing(file: &Path) -> Result<(&'static str, String), String> {
    let bytes =
        input::read_file(file, files::FILE_BYTES_MAX).map_err(|error| format!("{}: {error}", file.display()))?;
    let text = TextFile::decode(&bytes);
    let first = environment::parse(&text, Quotes::Anywhere).into_iter().flatten().next();
    let path = file.to_string_lossy().into_owned();
    Ok(match first.filter(|first| !first.name.contains(|letter: char| letter.is_lowercase())) {
        Some(first) if first.name.starts_with("ETCD_") => (files::OVERRIDE, format!("{}:{path}", files::OWN_FILE)),
        Some(_) => (files::OVERRIDE, format!("{path}:{}", files::ETCD_FILE)),
        None => (OVERRIDE, path),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Merges a command line with an environment file, a TOML file and variables. Messages keep the files' paths.
    fn layers(line: &str, defaults: &[u8], toml: &str, variables: &[(&str, &str)]) -> Result<Layers, String> {
        let dir = tempfile::tempdir().unwrap();
        let mut environment: BTreeMap<_, _> = variables.iter().map(|it| (it.0.to_owned(), it.1.to_owned())).collect();
        for (variable, name, bytes) in
            [("AUTORADIO_ENVIRONMENT_FILES", "default", defaults), (OVERRIDE, "toml", toml.as_bytes())]
        {
            std::fs::write(dir.path().join(name), bytes).unwrap();
            environment.insert(variable.to_owned(), dir.path().join(name).display().to_string());
        }
        Sources::of(line.split(' ').map(String::from).collect(), environment).map(Sources::merge)
    }

    /// The command line sets a public address, so that the tests do not look up the host name.
    const RUN: &str = "x run --public-ip=127.0.0.1";

    #[test]
    fn etcds_timing_variables_apply_and_invalid_ones_only_warn() {
        let layers = |heartbeat, election| {
            layers("x run", b"", "", &[("ETCD_HEARTBEAT_INTERVAL", heartbeat), ("ETCD_ELECTION_TIMEOUT", election)])
                .unwrap()
        };
        assert_eq!(layers("250", "2500").words[2..], ["--heartbeat-interval=250", "--election-timeout=2500"]);
        for invalid in [layers("250", "1000"), layers("100", "1s"), layers("0", "")] {
            assert_eq!((invalid.words.len(), invalid.warnings.len()), (2, 1), "{invalid:?}");
        }
    }

    #[test]
    fn flags_override_environment_which_overrides_the_file() {
        let toml = "icecast-port = 1\nname = 'n1'\nmax-clients = 1\nbwlimit = 1";
        let defaults = b"ETCD_NAME=n2\nAUTORADIO_MAX_CLIENTS=2\nETCD_DATA_DIR=/var/lib/etcd";
        let variables =
            [("AUTORADIO_MAX_CLIENTS", "3"), ("AUTORADIO_BWLIMIT", "3"), ("STATE_DIRECTORY", "/var/lib/autoradio")];
        let all = layers("x run --bwlimit=4", defaults, toml, &variables).unwrap().words;
        assert_eq!(all[2..], ["--bwlimit=4", "--name=n2", "--max-clients=3", "--icecast-port=1"]);
        let starts = |line| layers(line, b"", "nonsense", &[]).is_ok();
        assert!(!starts("x run") && starts("x run --help") && starts("x version"));
    }

    #[test]
    fn errors_name_the_file_the_line_and_the_variable() {
        for (defaults, toml, expected) in [
            ("\nETCD_NAME=node 1", "", "/default:2: ETCD_NAME sets --name \"node 1\": use 1 to 63 letters"),
            ("AUTORADIO_BWLIMIT=fast", "", "/default:1: invalid value 'fast' for 'AUTORADIO_BWLIMIT'"),
            ("", "\n\nhttp_listen = '80'", "/toml: line 3: http_listen sets --http-listen \"80\": expected ADDR:PORT"),
        ] {
            let layers = layers(RUN, defaults.as_bytes(), toml, &[]).unwrap();
            let message = match Cli::try_parse_from(&layers.words).map(|cli| cli.command) {
                Err(error) => layers.explain_usage(&error),
                Ok(CliCommand::Run(options)) => {
                    layers.explain(&resolve(&options, &HostFacts::gather(&options)).err().unwrap())
                }
                Ok(_) => panic!("the command is run"),
            };
            assert!(message.contains(expected), "{message}");
        }
    }
}
