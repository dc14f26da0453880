//! Parses `/etc/autoradio/autoradio.toml`, whose keys are option names. Flags and the environment override it.

use std::{collections::BTreeMap, path::Path};

use autoradio_machine::Setting;
use autoradio_runtime::input;
use autoradio_text::{
    file::{self, spelling},
    shell,
};
use clap::{Arg, Args, Command, error::ErrorKind};
use toml::{Spanned, Value};

use super::{
    args::Options,
    files::{Entry, FILE_BYTES_MAX},
    variable_names::Warning,
};

const PREFACE: &str = "\
# Settings of this machine. Each is an option of autoradio-node run, shown with its default; an empty value means
# automatic. Flags override the environment (/etc/default/autoradio), which overrides this file.
# To apply a change on a cluster member: systemctl restart autoradio-node
# Cluster-wide settings, such as the domain, are not in this file: radioctl cluster show
";

/// The file's settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct TomlFile {
    /// The file's settings, keyed by the name of the equivalent environment variable.
    pub(super) entries: BTreeMap<String, Entry>,
    pub(super) warnings: Vec<Warning>,
}

impl TomlFile {
    pub(super) fn get(&self, variable: &str) -> Option<String> {
        self.entries.get(variable).map(|entry| entry.value.clone())
    }
}

/// Reads the file. A missing file sets nothing.
pub(super) fn read(path: &Path) -> Result<TomlFile, String> {
    match input::read_file(path, FILE_BYTES_MAX) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(TomlFile::default()),
        Err(error) => Err(format!("{}: {error}", path.display())),
        Ok(bytes) => parse(&path.display().to_string(), &bytes),
    }
}

fn options() -> Command {
    Options::augment_args(Command::new("run")).no_binary_name(true)
}

fn parse(path: &str, bytes: &[u8]) -> Result<TomlFile, String> {
    let text = file::toml::decode(bytes).map_err(|error| format!("{path}: {error}"))?;
    let table: BTreeMap<Spanned<String>, Value> = toml::from_str(&text)
        .map_err(|error| format!("{path}: {}", file::toml::syntax_error(&text, error.span(), error.message())))?;
    let mut parsed = TomlFile::default();
    for (key, value) in table {
        let location = format!("{path}: line {}", file::line_at(&text, key.span().start));
        let name = key.into_inner();
        let option = name.replace('_', "-");
        let value = word(&value).and_then(|word| check(&option, word));
        let value = value.map_err(|reason| format!("{location}: {name}: {reason}"))?;
        let variable = format!("AUTORADIO_{}", option.replace('-', "_").to_uppercase());
        let entry = Entry { location, name, value };
        // TOML itself rejects a repeated key, but not the same key with dashes and with underscores.
        if let Some(Entry { location, name, .. }) = parsed.entries.insert(variable, entry.clone()) {
            let text =
                format!("{location}: {name} is ignored, because {} is set too; remove one of the two", entry.name);
            parsed.warnings.push(Warning::mistake(text));
        }
    }
    Ok(parsed)
}

/// Formats a value as a command-line argument.
fn word(value: &Value) -> Result<String, String> {
    match value {
        Value::String(text) => Ok(text.clone()),
        Value::Integer(number) => Ok(number.to_string()),
        Value::Boolean(truth) => Ok(truth.to_string()),
        Value::Array(values) => Ok(values.iter().map(word).collect::<Result<Vec<_>, _>>()?.join(",")),
        _ => Err("give a string, a whole number, true, false or a list; this file has no sections".into()),
    }
}

/// Validates one value before it is merged with the command line, so that an error can still name the TOML file.
fn check(name: &str, word: String) -> Result<String, String> {
    if Setting::from_name(name).is_ok() {
        return Err(format!(
            "this setting is cluster-wide; remove it here and run: radioctl cluster set {name} {}",
            shell::quote(&word)
        ));
    }
    if !options().get_arguments().any(|option| option.get_long() == Some(name)) {
        let suggestion = spelling::suggestion(name, options().get_arguments().filter_map(Arg::get_long));
        return Err(format!("there is no such setting; autoradio-node run --help lists them{suggestion}"));
    }
    match options().try_get_matches_from([format!("--{name}={word}")]) {
        Err(error) if !word.is_empty() && error.kind() != ErrorKind::MissingRequiredArgument => {
            Err(error.to_string().lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned())
        }
        _ => Ok(word),
    }
}

/// The file as installed, with every setting commented out. It is generated from the options, so it stays current.
#[must_use]
pub fn template() -> String {
    let setting = |option: &Arg| {
        let name = option.get_long().filter(|name| !option.is_hide_set() && Setting::from_name(name).is_err())?;
        let default = match option.get_default_values().first().map(|value| value.to_string_lossy()) {
            Some(bare) if bare.parse::<i64>().is_ok() || bare.parse::<bool>().is_ok() => bare.into_owned(),
            None if option.get_value_delimiter().is_some() => "[]".into(),
            text => format!("{:?}", text.unwrap_or_default()),
        };
        Some(format!("\n# {}.\n#{name} = {default}\n", option.get_help()?))
    };
    std::iter::once(PREFACE.to_owned()).chain(options().get_arguments().filter_map(setting)).collect()
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::config::{args::Cli, with_environment};

    fn parse(text: &str) -> Result<BTreeMap<String, String>, String> {
        let entries = super::parse("f", text.as_bytes())?.entries;
        Ok(entries.into_iter().map(|(variable, entry)| (variable, entry.value)).collect())
    }

    #[test]
    fn file_saved_by_another_editor_gives_the_same_settings() {
        let clean = super::parse("f", b"\nname = 'a'\nbwlimit = 4\n");
        assert_eq!(super::parse("f", b"# gepr\xfcft\rname\xc2\xa0= 'a' \rbwlimit = 4 # \xe4"), clean);
        assert_eq!(clean.unwrap().get("AUTORADIO_BWLIMIT").unwrap(), "4");
    }

    #[test]
    fn both_spellings_of_one_key_cause_a_warning() {
        let parsed = super::parse("f", b"max_clients = 1\nmax-clients = 2").unwrap();
        assert_eq!(parsed.get("AUTORADIO_MAX_CLIENTS").unwrap(), "1");
        assert!(parsed.warnings[0].text.starts_with("f: line 2: max-clients is ignored"), "{parsed:?}");
    }

    #[test]
    fn the_template_without_its_comment_signs_changes_nothing() {
        assert_eq!(parse(&template()), Ok(BTreeMap::new()));
        let parsed_file = parse(&template().replace("\n# ", "\n## ").replace("\n#", "\n")).unwrap();
        assert!(
            parsed_file.contains_key("AUTORADIO_BWLIMIT") && !parsed_file.contains_key("AUTORADIO_DOMAIN"),
            "{parsed_file:?}"
        );
        let bare = vec!["x".to_owned(), "run".to_owned()];
        let full = with_environment(bare.clone(), |name| parsed_file.get(name).cloned());
        let parsed = |words| format!("{:?}", Cli::try_parse_from(words).unwrap());
        assert_eq!(parsed(full), parsed(bare));
    }

    #[test]
    fn lists_and_both_spellings_are_taken() {
        let parsed_file = parse("public_ip = ['192.0.2.1', '2001:db8::1']\nmax-clients = 5_000").unwrap();
        assert_eq!(parsed_file.values().collect::<Vec<_>>(), ["5000", "192.0.2.1,2001:db8::1"]);
    }

    #[test]
    fn errors_name_the_problem() {
        for (text, reason) in [
            ("max-client = 5", "max-client: there is no such setting"),
            ("\nbwlimt = 5", "f: line 2: bwlimt: there is no such setting"),
            ("bwlimt = 5", "did you mean bwlimit?"),
            ("name = “a”", "typographic quotes"),
            ("name = 'a'\nname = 'b'", "line 2: duplicate key"),
            ("max-clients = 'many'", "max-clients: invalid value 'many'"),
            ("domain = 'a.test'", "radioctl cluster set domain a.test"),
            ("[node]\nname = 'a'", "no sections"),
            ("\nname = a b", "line 2"),
        ] {
            let parsed_file = parse(text).unwrap_err();
            assert!(parsed_file.contains(reason), "{parsed_file}");
        }
    }
}
