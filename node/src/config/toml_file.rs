//! Parses `/etc/autoradio/autoradio.toml`, whose keys are option names. Flags and the environment override it.

use std::{collections::BTreeMap, path::Path};

use autoradio_machine::Setting;
use autoradio_runtime::input;
use autoradio_text::shell;
use clap::{Arg, Args, Command, error::ErrorKind};
use toml::{Table, Value};

use super::{args::Options, files::FILE_BYTES_MAX};

const PREFACE: &str = "\
# Settings of this machine. Each is an option of autoradio-node run, shown with its default; an empty value means
# automatic. Flags override the environment (/etc/default/autoradio), which overrides this file.
# To apply a change on a cluster member: systemctl restart autoradio-node
# Cluster-wide settings, such as the domain, are not in this file: radioctl cluster show
";

/// The file's values, keyed by the equivalent environment variable.
pub(super) type Variables = BTreeMap<String, String>;

/// Reads the file. A missing file sets nothing.
pub(super) fn read(path: &Path) -> Result<Variables, String> {
    let read = match input::read_text(path, FILE_BYTES_MAX) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Variables::new()),
        Err(error) => Err(error.to_string()),
        Ok(text) => parse(&text),
    };
    read.map_err(|reason| format!("{}: {reason}", path.display()))
}

fn options() -> Command {
    Options::augment_args(Command::new("run")).no_binary_name(true)
}

fn parse(text: &str) -> Result<Variables, String> {
    let table: Table = text.parse().map_err(|error: toml::de::Error| error.to_string())?;
    let variable = |(key, value): (&String, &Value)| {
        let name = key.replace('_', "-");
        let word = word(value).and_then(|word| check(&name, word)).map_err(|reason| format!("{key}: {reason}"))?;
        Ok((format!("AUTORADIO_{}", name.replace('-', "_").to_uppercase()), word))
    };
    table.iter().map(variable).collect()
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

/// Validates one value early. After the merge with the command line, an error could not name the TOML file.
fn check(name: &str, word: String) -> Result<String, String> {
    if Setting::from_name(name).is_ok() {
        return Err(format!(
            "this setting is cluster-wide; remove it here and run: radioctl cluster set {name} {}",
            shell::quote(&word)
        ));
    }
    if !options().get_arguments().any(|option| option.get_long() == Some(name)) {
        return Err("there is no such setting; autoradio-node run --help lists them".into());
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

    #[test]
    fn the_template_without_its_comment_signs_changes_nothing() {
        assert_eq!(parse(&template()), Ok(Variables::new()));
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
