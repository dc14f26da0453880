//! `mounts.toml`: a table for each mount. Its keys are read by `create-mount`'s own definitions, as if they were options. Pure.

use autoradio_proto::admin::{MountSettings, WantedMount};
use clap::{Args, Command};
use toml::{Table, Value};

use crate::mount_settings::{Settings, TranscodeArgs};

pub(super) const HELP: &str = r#"The file has a table for each mount, with create-mount's options as keys. A setting that is not
given is at its default; passwords and djs stay as they are.

  ["/live.ogg"]
  title = "Radio X"
  fallback = ["silence"]

  ["/low.mp3"]
  transcode = { source = "/live.ogg", codec = "mp3", bitrate = 64 }

Example: radioctl apply -f mounts.toml --dry-run"#;

/// The mounts in a file, or what is wrong with it.
pub(super) fn read(bytes: &[u8]) -> Result<Vec<WantedMount>, String> {
    let all: Table = toml::from_slice(bytes).map_err(|error| {
        let before = bytes.iter().take(error.span().map_or(0, |span| span.start));
        format!("line {}: {}", before.filter(|byte| **byte == b'\n').count() + 1, error.message())
    })?;
    // What a program leaves that failed to write it; with --prune, that would be the end of the station.
    if all.is_empty() {
        return Err("it names no mount; see radioctl apply --help".into());
    }
    let one = |(name, value): (String, Value)| match value {
        Value::Table(table) if name.starts_with('/') => mount(&name, table),
        _ => Err(format!("{name} is no mount; begin each with a line such as [\"/live.mp3\"]")),
    };
    all.into_iter().map(one).collect()
}

/// One mount, of its table.
pub(super) fn mount(name: &str, mut table: Table) -> Result<WantedMount, String> {
    let of_mount = |why| format!("{name}: {why}");
    let username = table.remove("username").map(|value| text("username", &value)).transpose().map_err(of_mount)?;
    let transcode = match table.remove("transcode") {
        Some(Value::Table(table)) => Some(options::<TranscodeArgs>(&table).map_err(of_mount)?.to_wire()),
        Some(_) => return Err(of_mount("transcode is a table, with source and codec".into())),
        None => None,
    };
    let settings = Some(MountSettings { transcode, ..options::<Settings>(&table).map_err(of_mount)?.to_wire() });
    Ok(WantedMount { name: name.into(), username: username.unwrap_or_default(), settings, password: String::new() })
}

fn options<T: Args>(table: &Table) -> Result<T, String> {
    let command = T::augment_args(Command::new("mount").no_binary_name(true).disable_help_flag(true));
    // Lists are TOML's here, and a URL may have a comma.
    let command = command.mut_args(|option| option.value_delimiter(None));
    let mut words = Vec::new();
    for (key, value) in table {
        let key = key.replace('_', "-");
        let Some(option) = command.get_arguments().find(|option| option.get_long() == Some(&key)) else {
            let known: Vec<_> = command.get_arguments().filter_map(clap::Arg::get_long).collect();
            return Err(format!("there is no setting {key}; there are {}", known.join(", ")));
        };
        for value in value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) {
            match value {
                Value::Boolean(is_set) if !option.get_action().takes_values() => {
                    words.extend(is_set.then(|| format!("--{key}")));
                }
                value => words.push(format!("--{key}={}", text(&key, value)?)),
            }
        }
    }
    command.try_get_matches_from(words).and_then(|matches| T::from_arg_matches(&matches)).map_err(|error| {
        // Its first paragraph: the rest is about command lines.
        let error = error.to_string();
        let reason = error.trim_start_matches("error: ").split("\n\n").next().unwrap_or_default();
        reason.split_whitespace().collect::<Vec<_>>().join(" ")
    })
}

fn text(key: &str, value: &Value) -> Result<String, String> {
    match value {
        Value::String(text) => Ok(text.clone()),
        Value::Integer(number) => Ok(number.to_string()),
        Value::Boolean(truth) => Ok(truth.to_string()),
        other => Err(format!("{key} cannot be a {}", other.type_str())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_of_the_help_and_every_kind_of_value_are_read() {
        let mut file: Vec<_> = HELP.lines().filter(|line| line.starts_with("  ")).collect();
        file.push("['/r']\nrelay = ['http://a.test/1,2']\nrelay_on_demand = true\nallow-private = false\nhold = '2m'");
        let mounts = read(file.join("\n").as_bytes()).unwrap();
        let [live, low, relayed] = [0, 1, 2].map(|n| mounts[n].settings.clone().unwrap());
        assert_eq!((live.title.unwrap(), live.fallback), ("Radio X".into(), vec!["silence".into()]));
        assert_eq!((low.transcode.unwrap().bitrate_kbit_per_s, relayed.hold_ms), (Some(64), Some(120_000)));
        let relay = relayed.relay.unwrap();
        assert_eq!((relay.urls, relay.on_demand, relay.allow_private), (vec!["http://a.test/1,2".into()], true, false));
    }

    #[test]
    fn mistakes_are_named() {
        for (file, said) in [
            ("", "names no mount"),
            ("['/a']\ntitle = ", "line 2"),
            ("[live]", "live is no mount"),
            ("['/a']\ntitel = 'x'", "/a: there is no setting titel; there are burst"),
            ("['/a']\nhold = 30", "a unit is missing"),
            ("['/a']\ntranscode = { codec = 'mp3' }", "source"),
        ] {
            let error = read(file.as_bytes()).unwrap_err();
            assert!(error.contains(said) && !error.contains('\n'), "{error}");
        }
    }
}
