//! Parses a mounts file, which has one TOML table per mount. Each key is parsed as the `create-mount` option of the
//! same name. No IO.

use autoradio_proto::admin::{APPLY_MOUNTS_MAX, MountSettings, WantedMount};
use autoradio_text::file::{self, spelling};
use clap::{Args, Command, error::ContextKind};
use toml::{Table, Value, de::DeTable};
use toml_parser::{Source, lexer::TokenKind};

use crate::mount_settings::{Settings, TranscodeArgs};

pub(super) const HELP: &str = r#"The file has one table per mount, with the options of create-mount as keys. A setting that is
omitted is reset to its default. Passwords and DJs are not changed.

  ["/live.ogg"]
  title = "Radio X"
  fallback = ["silence"]

  ["/low.mp3"]
  transcode = { source = "/live.ogg", codec = "mp3", bitrate = 64 }

Example: radioctl apply -f mounts.toml --dry-run"#;

/// Maximum TOML tokens in a file, because the parser needs up to 150 bytes per token. A file of 10,000 mounts with 30
/// settings each has 1.9 million tokens.
const TOKENS_MAX: usize = 2_500_000;
/// Maximum TOML tables in a file, because the parser needs up to 2 KiB per table. Brackets, braces and the dots in keys
/// all count toward this limit.
const TABLES_MAX: usize = 200_000;
/// Maximum number of values in a list. No setting takes more than eight.
const VALUES_MAX: usize = 1_000;

/// A mistake in the table of a mount.
struct Mistake {
    /// The key that has the mistake, with dashes. Empty if the mistake is not in one key.
    key: String,
    reason: String,
}

impl Mistake {
    fn new(key: &str, reason: impl Into<String>) -> Self {
        Self { key: key.into(), reason: reason.into() }
    }
}

/// Parses the mounts in a file.
pub(super) fn read(bytes: &[u8]) -> Result<Vec<WantedMount>, String> {
    let text = file::toml::decode(bytes).map_err(|error| error.to_string())?;
    check_complexity(&text)?;
    let all: Table = toml::from_str(&text)
        .map_err(|error| file::toml::syntax_error(&text, error.span(), error.message()).to_string())?;
    // Reject a file without mounts. A program that fails to write the file often leaves it empty, and --prune would
    // then delete every mount.
    if all.is_empty() {
        return Err("the file defines no mounts; for the file format, see radioctl apply --help".into());
    }
    check_count(all.len())?;
    let parse_entry = |(name, value): (String, Value)| {
        let (key, reason) = match value {
            Value::Table(table) if name.starts_with('/') => match parse_mount(&name, table) {
                Ok(mount) => return Ok(mount),
                Err(Mistake { key, reason }) => (key, format!("{name}: {reason}")),
            },
            _ => {
                (String::new(), format!("{name} is not a mount; begin each mount with a line such as [\"/live.mp3\"]"))
            }
        };
        Err(format!("line {}: {reason}", file::line_at(&text, position(&text, &name, &key).unwrap_or(0))))
    };
    all.into_iter().map(parse_entry).collect()
}

/// The byte offset of a mount's key, or of the mount itself if it has no such key. This parses the file again, because
/// only an error needs positions.
fn position(text: &str, mount: &str, key: &str) -> Option<usize> {
    let all = DeTable::parse(text).ok()?;
    let (header, settings) = all.get_ref().iter().find(|(name, _)| name.get_ref().as_ref() == mount)?;
    let own = settings.get_ref().as_table();
    let transcode = settings.get_ref().get("transcode").and_then(|table| table.get_ref().as_table());
    let mut keys = own.into_iter().chain(transcode).flat_map(|table| table.keys());
    Some(keys.find(|name| name.get_ref().replace('_', "-") == key).unwrap_or(header).span().start)
}

/// Refuses a file that would take the parser too much memory.
fn check_complexity(text: &str) -> Result<(), String> {
    let mut tables = 0;
    for (index, token) in Source::new(text).lex().enumerate() {
        tables += usize::from(matches!(
            token.kind(),
            TokenKind::LeftSquareBracket | TokenKind::LeftCurlyBracket | TokenKind::Dot
        ));
        if index >= TOKENS_MAX || tables > TABLES_MAX {
            return Err(format!(
                "the file exceeds the limit of {TOKENS_MAX} TOML tokens, or {TABLES_MAX} tables and lists; check that it is the right file, or split it"
            ));
        }
    }
    Ok(())
}

pub(super) fn check_count(mounts: usize) -> Result<(), String> {
    if mounts > APPLY_MOUNTS_MAX {
        return Err(format!("the file has {mounts} mounts, more than the limit of {APPLY_MOUNTS_MAX}; split it"));
    }
    Ok(())
}

/// Parses one mount from its table.
fn parse_mount(name: &str, mut table: Table) -> Result<WantedMount, Mistake> {
    let username = table.remove("username").map(|value| text("username", &value)).transpose()?;
    let transcode = match table.remove("transcode") {
        Some(Value::Table(table)) => Some(options::<TranscodeArgs>(&table)?.to_wire()),
        Some(_) => return Err(Mistake::new("transcode", "transcode must be a table with the keys source and codec")),
        None => None,
    };
    let settings = Some(MountSettings { transcode, ..options::<Settings>(&table)?.to_wire() });
    Ok(WantedMount { name: name.into(), username: username.unwrap_or_default(), settings, password: String::new() })
}

fn options<T: Args>(table: &Table) -> Result<T, Mistake> {
    let command = T::augment_args(Command::new("mount").no_binary_name(true).disable_help_flag(true));
    // A file uses TOML arrays for lists, so a comma must not split a value.
    let command = command.mut_args(|option| option.value_delimiter(None));
    let mut words = Vec::new();
    for (key, value) in table {
        let key = key.replace('_', "-");
        let Some(option) = command.get_arguments().find(|option| option.get_long() == Some(&key)) else {
            let known: Vec<_> = command.get_arguments().filter_map(clap::Arg::get_long).collect();
            let (list, suggestion) = (known.join(", "), spelling::suggestion(&key, known));
            return Err(Mistake::new(&key, format!("unknown setting {key}; valid settings are {list}{suggestion}")));
        };
        let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        if values.len() > VALUES_MAX {
            return Err(Mistake::new(&key, format!("{key} has more than {VALUES_MAX} values")));
        }
        for value in values {
            match value {
                Value::Boolean(is_set) if !option.get_action().takes_values() => {
                    words.extend(is_set.then(|| format!("--{key}")));
                }
                value if key == "relay" => words.push(format!("--relay={}", text(&key, value)?.replace(',', "\\,"))),
                value => words.push(format!("--{key}={}", text(&key, value)?)),
            }
        }
    }
    command.try_get_matches_from(words).and_then(|matches| T::from_arg_matches(&matches)).map_err(|error| {
        let option = error.get(ContextKind::InvalidArg).map(ToString::to_string).unwrap_or_default();
        let key = option.trim_start_matches('-').split([' ', '=', '[']).next().unwrap_or_default();
        // Keep only the first paragraph of clap's error. The rest is advice about command lines.
        let error = error.to_string();
        let reason = error.trim_start_matches("error: ").split("\n\n").next().unwrap_or_default();
        Mistake::new(key, reason.split_whitespace().collect::<Vec<_>>().join(" "))
    })
}

fn text(key: &str, value: &Value) -> Result<String, Mistake> {
    match value {
        Value::String(text) => Ok(text.clone()),
        Value::Integer(number) => Ok(number.to_string()),
        Value::Boolean(flag) => Ok(flag.to_string()),
        other => Err(Mistake::new(key, format!("{key} does not accept a value of the TOML type {}", other.type_str()))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_example_and_all_value_types_are_parsed() {
        let mut file: Vec<_> = HELP.lines().filter(|line| line.starts_with("  ")).collect();
        file.push(
            "['/r']\nrelay = ['http://a.test/1,http://2']\nrelay_on_demand = true\nallow-private = false\nhold = '2m'",
        );
        let mounts = read(file.join("\n").as_bytes()).unwrap();
        let [live, low, relayed] = [0, 1, 2].map(|n| mounts[n].settings.clone().unwrap());
        assert_eq!((live.title.unwrap(), live.fallback), ("Radio X".into(), vec!["silence".into()]));
        assert_eq!((low.transcode.unwrap().bitrate_kbit_per_s, relayed.hold_ms), (Some(64), Some(120_000)));
        let relay = relayed.relay.unwrap();
        assert_eq!(
            (relay.urls, relay.on_demand, relay.allow_private),
            (vec!["http://a.test/1,http://2".into()], true, false)
        );
    }

    #[test]
    fn files_saved_on_windows_are_read() {
        let file = "\u{feff}['/a']\r\ntitle = 'Größe'\r\n";
        for bytes in [file.as_bytes().to_vec(), file.encode_utf16().flat_map(u16::to_le_bytes).collect()] {
            assert_eq!(read(&bytes).unwrap()[0].settings.clone().unwrap().title.unwrap(), "Größe");
        }
        assert!(read(b"['/a']\ntitle = 'Gr\xf6\xdfe'").unwrap_err().starts_with("line 2: the text is not valid UTF-8"));
        let pasted = read(b"# gepr\xfcft\r['/a']\r\xc2\xa0title\xc2\xa0= 'x' # gepr\xfcft").unwrap();
        assert_eq!(pasted, read(b"['/a']\ntitle = 'x'").unwrap());
    }

    #[test]
    fn files_that_would_exhaust_memory_or_stack_are_refused() {
        for (file, expected) in [
            ("\n".repeat(TOKENS_MAX + 1), "TOML tokens"),
            ("a.".repeat(TABLES_MAX + 1), "tables and lists"),
            ((0..=APPLY_MOUNTS_MAX).map(|n| format!("['/{n}']\n")).collect(), "50001 mounts"),
            (format!("['/a']\nfallback = [{}]", "1,".repeat(VALUES_MAX + 1)), "more than 1000 values"),
            (format!("a = {}", "[".repeat(100_000)), "line 1"),
        ] {
            let error = read(file.as_bytes()).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn errors_name_the_mistake() {
        for (file, expected) in [
            ("", "defines no mounts"),
            ("['/a']\ntitle = ", "line 2"),
            ("['/a']\ntitle = 'x'\ntitle = 'y'", "line 3: duplicate key"),
            ("['/b']\n['/a']\n\nmax_listeners = 'x'", "line 4: /a: invalid value"),
            ("['/a']\n['/a'.transcode]\nsource = '/b'\ncodek = 'mp3'", "line 4: /a: unknown setting codek"),
            ("['/a']\ntitel = 'x'", "did you mean title?"),
            ("['/a']\ntitle = “x”", "typographic quotes"),
            ("```toml\n['/a']\n```", "code fence"),
            ("[live]", "live is not a mount"),
            ("['/a']\ntitel = 'x'", "/a: unknown setting titel; valid settings are burst"),
            ("['/a']\nrecord = 90", r#""90s" or "90d""#),
            ("['/a']\ntranscode = { codec = 'mp3' }", "source"),
        ] {
            let error = read(file.as_bytes()).unwrap_err();
            assert!(error.contains(expected) && !error.contains('\n'), "{error}");
        }
    }
}
