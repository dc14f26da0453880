//! Parses the file for `apply`. Each key is parsed as the command-line option of the same name. No IO.

use autoradio_machine::library::Playlist;
use autoradio_proto::admin::{
    APPLY_MOUNTS_MAX, AlertSettings, AliasSettings, ApplyMountsRequest, DjSettings, DownloadSettings, MountSettings,
    PlaylistContent, ShowClear, ShowSettings, WantedAlert, WantedAlerts, WantedAliases, WantedBans, WantedDj,
    WantedDjs, WantedDnsRecords, WantedDownload, WantedDownloads, WantedHooks, WantedListeners, WantedMount,
    WantedPlaylist, WantedPlaylists, WantedShows, WantedUsers,
};
use autoradio_settings::{Kind, Settings};
use autoradio_text::file::{self, spelling};
use clap::{Args, Command, FromArgMatches, error::ContextKind};
use jiff::Timestamp;
use toml::{
    Table, Value,
    de::{DeTable, DeValue},
};
use toml_parser::{Source, lexer::TokenKind};

use super::{
    cluster_file::{
        parse_bans, parse_dns, parse_hook, parse_listener, parse_settings, parse_user, take_id, take_password,
    },
    references::{self, Lookup},
};
use crate::{base::options::Options, programme::library::parse_folder};

pub(super) const HELP: &str = r#"The keys are the options of the commands that add each item, and the names of the cluster's settings.
An item's omitted settings are reset to their defaults. Omitted restrictions, passwords and cluster settings stay.
Any text can be { file = "PATH" } or { env = "NAME" }, and a password can be { hash = "HASH" }.
radioctl export prints such a file.

  [cluster]
  station-name = "Radio X"

  ["/live.ogg"]
  title = "Radio X"
  fallback = ["silence"]
  password = { file = "live.password" }

  ["/live.ogg".listeners.ben]
  password = { env = "BEN_PASSWORD" }

  ["/live.ogg".djs.anna]
  priority = 10

  ["/live.ogg".shows.Jazz]
  slot = ["Tue 20:00-22:00"]
  dj = ["anna"]

  ["/low.mp3"]
  transcode = { source = "/live.ogg", codec = "mp3", bitrate = 64 }

  [playlists.night]
  folder = ["Jazz"]
  shuffle = true

  [downloads."News/latest.mp3"]
  url = "https://news.example.org/bulletin.mp3"

  [aliases.":8000/radio.mp3"]
  mount = "/live.ogg"

  [[alerts]]
  channel = "ntfy"
  url = "https://ntfy.sh/a-secret-topic"

  [[hooks]]
  event = "source-down"
  url = { env = "HOOK_URL" }

  [[dns]]
  name = "www"
  type = "A"
  value = ["192.0.2.80"]

  [[bans]]
  address = ["203.0.113.0/24"]
  reason = "flooding"

  [users.carla]
  role = "operator"
  prefix = ["/live.ogg"]

Example: radioctl apply -f station.toml --dry-run"#;

/// Maximum TOML tokens in a file, because the parser needs up to 150 bytes per token. A file of 10,000 mounts with 30
/// settings each has 1.9 million tokens.
const TOKENS_MAX: usize = 2_500_000;
/// Maximum TOML tables in a file, because the parser needs up to 2 KiB per table. Brackets, braces and the dots in keys
/// all count toward this limit.
const TABLES_MAX: usize = 200_000;
/// Maximum number of values in a list. No setting takes nearly as many.
pub(super) const VALUES_MAX: usize = 1_000;

const PARTS: [&str; 9] = ["cluster", "playlists", "downloads", "aliases", "alerts", "hooks", "dns", "bans", "users"];

/// A mistake in the file.
pub(super) struct Mistake {
    /// The keys that lead to it. The position of an alert counts as a key.
    path: Vec<String>,
    reason: String,
}

impl Mistake {
    pub(super) fn new(key: &str, reason: impl Into<String>) -> Self {
        Self { path: vec![key.into()], reason: reason.into() }
    }

    pub(super) fn below(mut self, key: &str) -> Self {
        self.path.insert(0, key.into());
        self
    }

    /// Also begins the reason with the name of the table.
    fn within(self, key: &str) -> Self {
        Self { reason: format!("{key}: {}", self.reason), ..self }.below(key)
    }
}

/// Parses a file.
pub(super) fn read(bytes: &[u8], lookup: Lookup<'_>) -> Result<ApplyMountsRequest, String> {
    let text = file::toml::decode(bytes).map_err(|error| error.to_string())?;
    check_complexity(&text)?;
    let mut all: Table = toml::from_str(&text)
        .map_err(|error| file::toml::syntax_error(&text, error.span(), error.message()).to_string())?;
    // A program that fails to write the file often leaves it empty, and --prune would then delete every mount.
    if all.is_empty() {
        return Err("the file defines no mounts; for the file format, see radioctl apply --help".into());
    }
    check_count(all.keys().filter(|name| name.starts_with('/')).count())?;
    references::resolve(&mut all, lookup).and_then(|()| parse_all(all)).map_err(|Mistake { path, reason }| {
        format!("line {}: {reason}", file::line_at(&text, position(&text, &path).unwrap_or(0)))
    })
}

fn parse_all(mut all: Table) -> Result<ApplyMountsRequest, Mistake> {
    let playlists = named_tables(&mut all, "playlists", parse_playlist)?.map(|items| WantedPlaylists { items });
    let downloads = parse_downloads(&mut all)?.map(|items| WantedDownloads { items });
    let alerts = listed_tables(&mut all, "alerts", "alert", parse_alert)?.map(|items| WantedAlerts { items });
    let settings = all.remove("cluster").map(parse_settings).transpose().map_err(|it| it.within("cluster"))?;
    let users = named_tables(&mut all, "users", parse_user)?.map(|items| WantedUsers { items });
    let hooks = listed_tables(&mut all, "hooks", "webhook", parse_hook)?.map(|items| WantedHooks { items });
    let dns = listed_tables(&mut all, "dns", "DNS record", parse_dns)?.map(|items| WantedDnsRecords { items });
    let bans = listed_tables(&mut all, "bans", "ban", parse_bans)?.map(|items| WantedBans { items: items.concat() });
    let aliases = named_tables(&mut all, "aliases", parse_alias)?.map(|items| WantedAliases { items });
    let mounts = all.into_iter().map(|(name, value)| match value {
        Value::Table(table) if name.starts_with('/') => parse_mount(&name, table).map_err(|it| it.within(&name)),
        _ => Err(Mistake::new(
            &name,
            format!(
                "{name} is not a mount; begin each mount with a line such as [\"/live.mp3\"]. The other parts are {}{}",
                PARTS.join(", "),
                spelling::suggestion(&name, PARTS)
            ),
        )),
    });
    Ok(ApplyMountsRequest {
        mounts: mounts.collect::<Result<_, _>>()?,
        playlists,
        downloads,
        alerts,
        aliases,
        settings: settings.unwrap_or_default(),
        users,
        hooks,
        dns,
        bans,
        ..Default::default()
    })
}

/// The byte offset of the last key of the path that the file has. This parses the file again, because only an error
/// needs positions.
fn position(text: &str, path: &[String]) -> Option<usize> {
    let root = DeValue::Table(DeTable::parse(text).ok()?.into_inner());
    let (mut value, mut offset) = (&root, None);
    for key in path {
        let is_it = |name: &str| name == key || name.replace('_', "-") == *key;
        let found = match value {
            DeValue::Table(table) => {
                table.iter().find(|(name, _)| is_it(name.get_ref())).map(|(name, it)| (name.span(), it))
            }
            DeValue::Array(items) => key.parse().ok().and_then(|at: usize| items.get(at)).map(|it| (it.span(), it)),
            _ => None,
        };
        let Some((span, inner)) = found else { break };
        (value, offset) = (inner.get_ref(), Some(span.start));
    }
    offset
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

pub(crate) fn check_count(mounts: usize) -> Result<(), String> {
    if mounts > APPLY_MOUNTS_MAX {
        return Err(format!("the file has {mounts} mounts, more than the limit of {APPLY_MOUNTS_MAX}; split it"));
    }
    Ok(())
}

/// Takes the table `key`, which has one table for each name, and parses those.
fn named_tables<T>(
    parent: &mut Table,
    key: &str,
    parse: impl Fn(&str, Table) -> Result<T, Mistake>,
) -> Result<Option<Vec<T>>, Mistake> {
    let misshapen = || Mistake::new(key, format!("{key} needs one table for each name; see radioctl apply --help"));
    let Some(value) = parent.remove(key) else { return Ok(None) };
    let Value::Table(tables) = value else { return Err(misshapen()) };
    let items = tables.into_iter().map(|(name, value)| match value {
        Value::Table(table) => parse(&name, table).map_err(|mistake| mistake.within(&name).below(key)),
        _ => Err(misshapen()),
    });
    items.collect::<Result<_, _>>().map(Some)
}

/// Takes the list `key`, which has one table for each `kind`, and parses those.
fn listed_tables<T>(
    parent: &mut Table,
    key: &str,
    kind: &str,
    parse: impl Fn(Table) -> Result<T, Mistake>,
) -> Result<Option<Vec<T>>, Mistake> {
    let misshapen = || Mistake::new(key, format!("begin each {kind} with the line [[{key}]]"));
    let Some(value) = parent.remove(key) else { return Ok(None) };
    let Value::Array(tables) = value else { return Err(misshapen()) };
    let items = tables.into_iter().enumerate().map(|(at, value)| match value {
        Value::Table(table) => parse(table).map_err(|mistake| mistake.below(&at.to_string()).within(key)),
        _ => Err(misshapen()),
    });
    items.collect::<Result<_, _>>().map(Some)
}

fn parse_mount(name: &str, mut table: Table) -> Result<WantedMount, Mistake> {
    // A line such as ["/live.mp3".djs.anna] makes a table for the mount, but says nothing about the mount itself.
    let has_settings =
        table.is_empty() || table.keys().any(|key| !["djs", "shows", "listeners", "password"].contains(&key.as_str()));
    let (password, password_hash) = take_password(&mut table)?;
    let username = table.remove("username").map(|value| text("username", &value)).transpose()?;
    let transcode = match table.remove("transcode") {
        Some(Value::Table(table)) => Some(settings::<_, false>(&table).map_err(|it| it.below("transcode"))?),
        Some(_) => return Err(Mistake::new("transcode", "transcode must be a table with the keys source and codec")),
        None => None,
    };
    let clear = take_lifted::<MountSettings>(&mut table);
    let dj = |name: &str, mut table| {
        let clear = take_lifted::<DjSettings>(&mut table);
        let (password, password_hash) = take_password(&mut table)?;
        Ok(WantedDj {
            name: name.into(),
            clear,
            settings: Some(settings::<_, false>(&table)?),
            password,
            password_hash,
        })
    };
    let show = |name: &str, mut table| {
        let clear = ShowClear { show: name.into(), settings: take_lifted::<ShowSettings>(&mut table) };
        Ok((ShowSettings { name: Some(name.into()), ..settings::<_, false>(&table)? }, clear))
    };
    let shows = |all: Vec<_>| {
        let (items, clear) = all.into_iter().unzip();
        WantedShows { items, clear }
    };
    Ok(WantedMount {
        name: name.into(),
        username: username.unwrap_or_default(),
        djs: named_tables(&mut table, "djs", dj)?.map(|items| WantedDjs { items }),
        shows: named_tables(&mut table, "shows", show)?.map(shows),
        listeners: named_tables(&mut table, "listeners", parse_listener)?.map(|items| WantedListeners { items }),
        replaces_password: !password.is_empty(),
        password,
        password_hash,
        settings: has_settings.then_some(MountSettings { transcode, ..settings::<_, false>(&table)? }),
        clear,
        ..WantedMount::default()
    })
}

/// Takes the restrictions that the table lifts with an empty value.
fn take_lifted<M: Settings>(table: &mut Table) -> Vec<String> {
    let mut lifted = Vec::new();
    table.retain(|key, value| {
        let is_empty = value.as_str() == Some("") || value.as_array().is_some_and(Vec::is_empty);
        let name = autoradio_settings::restrictions::<M>().find(|name| is_empty && *name == key.replace('_', "-"));
        lifted.extend(name.map(String::from));
        name.is_none()
    });
    lifted
}

fn parse_playlist(name: &str, mut table: Table) -> Result<WantedPlaylist, Mistake> {
    let has_content = table.contains_key("track") || table.contains_key("folder");
    let mut list = |key: &str| match table.remove(key) {
        Some(value) => values(key, &value, Playlist::TRACKS_MAX)?.iter().map(|it| text(key, it)).collect(),
        None => Ok(Vec::new()),
    };
    let (tracks, folders): (Vec<String>, Vec<String>) = (list("track")?, list("folder")?);
    let folders = folders.iter().map(|it| parse_folder(it).map_err(|error| Mistake::new("folder", error.to_string())));
    let content = PlaylistContent { tracks, folders: folders.collect::<Result<_, _>>()?, skip_unknown: false };
    Ok(WantedPlaylist {
        name: name.into(),
        mount: table.remove("mount").map(|value| text("mount", &value)).transpose()?.unwrap_or_default(),
        content: has_content.then_some(content),
        settings: Some(settings::<_, false>(&table)?),
    })
}

/// Several mounts can have a download with one path. The file then has a list of tables for that path.
fn parse_downloads(all: &mut Table) -> Result<Option<Vec<WantedDownload>>, Mistake> {
    let misshapen = || Mistake::new("downloads", "downloads needs one table for each path; see radioctl apply --help");
    let Some(paths) = all.remove("downloads") else { return Ok(None) };
    let mut downloads = Vec::new();
    for (path, value) in paths.as_table().ok_or_else(misshapen)? {
        for table in values("downloads", value, VALUES_MAX)? {
            let parsed = parse_download(path, table.as_table().ok_or_else(misshapen)?.clone());
            downloads.push(parsed.map_err(|mistake| mistake.within(path).below("downloads"))?);
        }
    }
    Ok(Some(downloads))
}

fn parse_download(path: &str, mut table: Table) -> Result<WantedDownload, Mistake> {
    let mut take = |key: &str| table.remove(key).map(|value| text(key, &value)).transpose();
    let (mount, url) = (take("mount")?, take("url")?.ok_or_else(|| Mistake::new("", "a download needs a url"))?);
    let settings = DownloadSettings { path: Some(path.into()), url: Some(url), ..settings::<_, false>(&table)? };
    Ok(WantedDownload { mount: mount.unwrap_or_default(), settings: Some(settings) })
}

fn parse_alias(address: &str, mut table: Table) -> Result<AliasSettings, Mistake> {
    let mut take = |key: &str| table.remove(key).map(|value| text(key, &value)).transpose();
    let (mount, kind, show) = (take("mount")?, take("kind")?.unwrap_or_default(), take("show")?.unwrap_or_default());
    if let Some(key) = table.keys().next() {
        return Err(Mistake::new(key, format!("unknown setting {key}; valid settings are mount, kind, show")));
    }
    let mount = mount.ok_or_else(|| Mistake::new("", "an alias needs a mount"))?;
    Ok(AliasSettings { address: address.into(), mount, kind, show })
}

fn parse_alert(mut table: Table) -> Result<WantedAlert, Mistake> {
    let id = take_id(&mut table, "alert")?;
    let alert: AlertSettings = settings::<_, true>(&table)?;
    if alert.channel.is_empty() || alert.url.is_empty() {
        return Err(Mistake::new("", "an alert needs a channel and a url"));
    }
    Ok(WantedAlert { id, settings: Some(alert) })
}

pub(super) fn values<'a>(key: &str, value: &'a Value, max: usize) -> Result<&'a [Value], Mistake> {
    let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    if values.len() > max { Err(Mistake::new(key, format!("{key} has more than {max} values"))) } else { Ok(values) }
}

/// Parses a table of settings. A moment needs an offset, so that the file means the same whenever it is applied.
fn settings<M: Settings, const ALL: bool>(table: &Table) -> Result<M, Mistake> {
    let options = options::<M, ALL>(table)?;
    let times_ms = options.times().iter().map(|(setting, text)| {
        let time = text.parse::<Timestamp>().ok().and_then(|time| time.as_millisecond().try_into().ok());
        let reason = || format!("{} needs a time with an offset, such as 2027-01-05T20:00:00+01:00", setting.name);
        time.ok_or_else(|| Mistake::new(setting.name, reason()))
    });
    options.with_times(times_ms.collect::<Result<_, _>>()?).map_err(|error| Mistake::new("", error.to_string()))
}

fn options<M: Settings, const ALL: bool>(table: &Table) -> Result<Options<M, ALL>, Mistake> {
    let command = Options::<M, ALL>::augment_args(Command::new("file").no_binary_name(true).disable_help_flag(true));
    let splits_urls = |key: &str| M::TABLE.iter().any(|it| it.name == key && matches!(it.kind, Kind::Group(_)));
    // A comma splits a text as it does in the option, but not an item of a TOML array.
    let is_array = |name: &str| table.iter().any(|(key, value)| value.is_array() && key.replace('_', "-") == name);
    let command = command.mut_args(|it| if is_array(it.get_id().as_str()) { it.value_delimiter(None) } else { it });
    let mut words = Vec::new();
    for (key, value) in table {
        let key = key.replace('_', "-");
        let Some(option) = command.get_arguments().find(|option| option.get_long() == Some(&key)) else {
            let known: Vec<_> = command.get_arguments().filter_map(clap::Arg::get_long).collect();
            let (list, suggestion) = (known.join(", "), spelling::suggestion(&key, known));
            return Err(Mistake::new(&key, format!("unknown setting {key}; valid settings are {list}{suggestion}")));
        };
        for value in values(&key, value, VALUES_MAX)? {
            match value {
                Value::Boolean(is_set) if !option.get_action().takes_values() => {
                    words.extend(is_set.then(|| format!("--{key}")));
                }
                value if splits_urls(&key) && is_array(&key) => {
                    words.push(format!("--{key}={}", text(&key, value)?.replace(',', "\\,")))
                }
                value => words.push(format!("--{key}={}", text(&key, value)?)),
            }
        }
    }
    command.try_get_matches_from(words).and_then(|matches| Options::from_arg_matches(&matches)).map_err(|error| {
        let option = error.get(ContextKind::InvalidArg).map(ToString::to_string).unwrap_or_default();
        let key = option.trim_start_matches('-').split([' ', '=', '[']).next().unwrap_or_default();
        // Keep only the first paragraph of clap's error. The rest is advice about command lines.
        let error = error.to_string();
        let reason = error.trim_start_matches("error: ").split("\n\n").next().unwrap_or_default();
        Mistake::new(key, reason.split_whitespace().collect::<Vec<_>>().join(" "))
    })
}

pub(super) fn text(key: &str, value: &Value) -> Result<String, Mistake> {
    match value {
        Value::String(text) => Ok(text.clone()),
        Value::Integer(number) => Ok(number.to_string()),
        Value::Float(number) => Ok(number.to_string()),
        Value::Boolean(flag) => Ok(flag.to_string()),
        Value::Datetime(time) => Ok(time.to_string()),
        other => Err(Mistake::new(key, format!("{key} does not accept a value of the TOML type {}", other.type_str()))),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::apply) fn look_up(reference: references::Reference<'_>) -> Result<String, String> {
        match reference {
            references::Reference::Variable("UNSET") => Err("UNSET is not set".into()),
            references::Reference::File(name) | references::Reference::Variable(name) => Ok(format!("from {name}")),
        }
    }

    fn read(bytes: &[u8]) -> Result<Vec<WantedMount>, String> {
        super::read(bytes, &look_up).map(|request| request.mounts)
    }

    #[test]
    fn mistakes_in_other_tables_name_their_line() {
        for (file, expected) in [
            ("['/a']\n['/a'.djs.anna]\n\npriority = 'high'", "line 4: /a: anna: invalid value"),
            ("['/a'.djs.anna]\nuntil = '2h'", "line 2: /a: anna: until needs a time with an offset"),
            ("['/a']\nshows = ['Jazz']", "line 2: /a: shows needs one table for each name"),
            ("[playlists.a]\nshuffle = true\nshufle = true", "line 3: a: unknown setting shufle"),
            ("[[alerts]]\nchannel = 'json'\nurl = 'x'\n[[alerts]]\nchannel = 'json'", "line 4: alerts: an alert needs"),
            ("[downloads.'a.mp3']\nevery = '5m'", "line 1: a.mp3: a download needs a url"),
            ("[aliases.'/old']\nmount = '/a'\nknid = 'hls'", "line 3: /old: unknown setting knid"),
            ("[aliases.'/old']\nkind = 'hls'", "line 1: /old: an alias needs a mount"),
            ("[users.a]\nrole = 'viewer'\npassword = { env = 'UNSET' }", "line 3: UNSET is not set"),
            ("[users.a]\nrole = 'viewer'\npassword = ''", "line 3: a: password must be"),
            ("['/a']\npassword = { path = 'x' }", "line 2: /a: password must be"),
            ("[users.a]\nprefix = '/a'", "line 1: a: the key role is missing"),
            ("[cluster]\ntimezon = 'UTC'", "line 2: cluster: unknown setting timezon"),
            ("[[bans]]\naddress = '192.0.2.1'\nuntil = '7d'", "line 3: bans: until needs a time"),
            ("[dns]\nname = 'www'", "line 1: begin each DNS record"),
            ("[alerts]\nchannel = 'json'", "line 1: begin each alert"),
        ] {
            let error = read(file.as_bytes()).unwrap_err();
            assert!(error.starts_with(expected), "{error}");
        }
    }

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
        assert_eq!((mounts[0].password.as_str(), mounts[0].replaces_password), ("from live.password", true));
        let relay = relayed.relay.unwrap();
        assert_eq!(
            (relay.urls, relay.on_demand, relay.allow_private),
            (vec!["http://a.test/1,http://2".into()], true, false)
        );
    }

    #[test]
    fn text_means_what_its_option_does() {
        let read = |lines: &str| super::read(format!("[playlists.a]\n{lines}").as_bytes(), &look_up).unwrap();
        assert_eq!(
            read("genre = 'Pop, Rock'\ninsert-at-minutes = '20,50'\ncrossfade = 2.5\nshuffle = 'yes'"),
            read("genre = ['Pop', 'Rock']\ninsert-at-minutes = [20, 50]\ncrossfade = '2500ms'\nshuffle = true")
        );
        assert_ne!(read("genre = 'Pop, Rock'"), read("genre = ['Pop, Rock']"));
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
