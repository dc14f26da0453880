//! `export`: prints the configuration as a file for `apply`.

use std::collections::BTreeMap;

use autoradio_proto::admin::{
    AliasSettings, ApplyMountsRequest, BanInfo, ExportRequest, HookInfo, WantedAlert, WantedDnsRecord, WantedDownload,
    WantedMount, WantedPlaylist, WantedUser,
};
use autoradio_settings::{Json, Kind, Setting, Settings};
use autoradio_text::duration;
use jiff::Timestamp;
use toml::{Table, Value};

use crate::base::{
    error::{CliError, Effect},
    session::{Ops, Outcome, RESPONSE_BYTES_MAX, Session},
};

impl Session {
    pub(super) async fn export(&self) -> Result<Outcome, CliError> {
        let file = self.exported().await?;
        Ok(self.format_outcome(|| file.to_string(), || &file))
    }

    pub(crate) async fn exported(&self) -> Result<Table, CliError> {
        let call = async |ops: Ops| ops.max_decoding_message_size(RESPONSE_BYTES_MAX).export(ExportRequest {}).await;
        Ok(to_table(&self.call("export", Effect::Reads, call).await?))
    }
}

fn to_table(all: &ApplyMountsRequest) -> Table {
    let mut file: Table = all.mounts.iter().map(|mount| (mount.name.clone(), mount_table(mount).into())).collect();
    let playlists = all.playlists.iter().flat_map(|playlists| &playlists.items);
    let playlists: Table = playlists.map(|playlist| (playlist.name.clone(), playlist_table(playlist).into())).collect();
    let alerts: Vec<Table> = all.alerts.iter().flat_map(|alerts| &alerts.items).map(alert_table).collect();
    file.extend([("playlists".into(), playlists.into()), ("alerts".into(), alerts.into())]);
    file.extend(all.downloads.as_ref().map(|downloads| ("downloads".into(), downloads_table(&downloads.items).into())));
    let aliases = all.aliases.as_ref().map(|aliases| aliases.items.iter().map(alias_entry).collect::<Table>());
    file.extend(aliases.map(|aliases| ("aliases".into(), aliases.into())));
    let settings = Table::from_iter(all.settings.iter().map(|it| (it.name.clone(), it.value.clone().into())));
    file.extend((!settings.is_empty()).then(|| ("cluster".into(), settings.into())));
    let users = all.users.as_ref().map(|users| Table::from_iter(users.items.iter().map(user_entry)));
    file.extend(users.map(|users| ("users".into(), users.into())));
    let lists = [
        ("hooks", all.hooks.as_ref().map(|hooks| Vec::from_iter(hooks.items.iter().map(hook_table)))),
        ("dns", all.dns.as_ref().map(|dns| Vec::from_iter(dns.items.iter().map(dns_table)))),
        ("bans", all.bans.as_ref().map(|bans| ban_tables(&bans.items))),
    ];
    file.extend(lists.into_iter().filter_map(|(key, tables)| Some((key.into(), tables?.into()))));
    file
}

/// A table without the empty texts and lists.
fn table_of<const N: usize>(keys: [(&str, Value); N]) -> Table {
    let is_empty = |value: &Value| value.as_str() == Some("") || value.as_array().is_some_and(Vec::is_empty);
    keys.into_iter().filter(|(_, value)| !is_empty(value)).map(|(key, value)| (key.into(), value)).collect()
}

fn user_entry(user: &WantedUser) -> (String, Value) {
    let table = table_of([("role", user.role.clone().into()), ("prefix", user.prefixes.clone().into())]);
    (user.name.clone(), table.into())
}

fn hook_table(hook: &HookInfo) -> Table {
    let mut table = table_of([
        ("event", hook.event.clone().into()),
        ("url", hook.url.clone().into()),
        ("method", hook.method.clone().into()),
        ("mount", hook.mount().into()),
    ]);
    table.extend(i64::try_from(hook.id).ok().filter(|id| *id != 0).map(|id| ("id".into(), id.into())));
    table
}

fn dns_table(WantedDnsRecord { name, r#type: kind, values, ttl_s }: &WantedDnsRecord) -> Table {
    let ttl = ttl_s.map(|ttl_s| duration::exact(duration::SECOND * ttl_s)).unwrap_or_default();
    table_of([
        ("name", name.clone().into()),
        ("type", kind.clone().into()),
        ("value", values.clone().into()),
        ("ttl", ttl.into()),
    ])
}

/// Networks and user agents.
type Targets<'a> = (Vec<&'a str>, Vec<&'a str>);

/// One table for all bans with the same end and reason.
fn ban_tables(bans: &[BanInfo]) -> Vec<Table> {
    let mut groups = BTreeMap::<_, Targets<'_>>::new();
    for ban in bans {
        let (networks, agents) = groups.entry((ban.until_ms, ban.reason.as_str())).or_default();
        if ban.network.is_empty() { agents.push(&ban.user_agent) } else { networks.push(&ban.network) }
    }
    let table = |((until_ms, reason), (networks, agents)): ((Option<u64>, &str), Targets<'_>)| {
        let until = until_ms.and_then(|ms| Timestamp::from_millisecond(ms.try_into().ok()?).ok());
        let until = until.map(|until| until.to_string()).unwrap_or_default();
        table_of([
            ("address", networks.into()),
            ("user-agent", agents.into()),
            ("until", until.into()),
            ("reason", reason.into()),
        ])
    };
    groups.into_iter().map(table).collect()
}

fn alias_entry(AliasSettings { address, mount, kind, show }: &AliasSettings) -> (String, Value) {
    let table =
        table_of([("mount", mount.clone().into()), ("kind", kind.clone().into()), ("show", show.clone().into())]);
    (address.clone(), table.into())
}

fn downloads_table(downloads: &[WantedDownload]) -> Table {
    let mut by_path = BTreeMap::<String, Vec<Table>>::new();
    for WantedDownload { mount, settings } in downloads {
        let settings = settings.clone().unwrap_or_default();
        let mut table = keys(&settings);
        table.remove("path");
        table.extend((!mount.is_empty()).then(|| ("mount".into(), mount.clone().into())));
        by_path.entry(settings.path().into()).or_default().push(table);
    }
    let one_or_all =
        |mut tables: Vec<Table>| if tables.len() == 1 { Value::from(tables.remove(0)) } else { tables.into() };
    by_path.into_iter().map(|(path, tables)| (path, one_or_all(tables))).collect()
}

fn mount_table(mount: &WantedMount) -> Table {
    let mut table = mount.settings.as_ref().map(keys).unwrap_or_default();
    let djs = mount.djs.iter().flat_map(|djs| &djs.items);
    let djs: Table =
        djs.map(|dj| (dj.name.clone(), dj.settings.as_ref().map(keys).unwrap_or_default().into())).collect();
    let shows = mount.shows.iter().flat_map(|shows| &shows.items).map(|show| {
        let mut table = keys(show);
        table.remove("name");
        (show.name().to_owned(), table.into())
    });
    table.insert("username".into(), mount.username.clone().into());
    table.extend([("djs".into(), djs.into()), ("shows".into(), shows.collect::<Table>().into())]);
    if let Some(listeners) = &mount.listeners {
        let accounts = Table::from_iter(listeners.items.iter().map(|it| (it.name.clone(), Table::new().into())));
        // Without this key, new accounts would close the mount.
        if !accounts.is_empty() {
            table.entry("require-account").or_insert(Value::Boolean(false));
        }
        table.insert("listeners".into(), accounts.into());
    }
    table
}

fn playlist_table(playlist: &WantedPlaylist) -> Table {
    let (mut table, content) =
        (playlist.settings.as_ref().map(keys).unwrap_or_default(), playlist.content.clone().unwrap_or_default());
    let folders: Vec<_> = content.folders.into_iter().map(|it| if it.is_empty() { "/".into() } else { it }).collect();
    // A file can have only one of these two.
    let has_segues = playlist.settings.as_ref().is_some_and(|settings| settings.segue == Some(true));
    table.remove(if has_segues { "crossfade" } else { "segue" });
    // Without both keys, a playlist has the whole library, unless it is a clock.
    let is_empty = folders.is_empty() && !table.contains_key("clock");
    table.extend((!content.tracks.is_empty() || is_empty).then(|| ("track".into(), content.tracks.into())));
    table.extend((!folders.is_empty()).then(|| ("folder".into(), folders.into())));
    table.extend((!playlist.mount.is_empty()).then(|| ("mount".into(), playlist.mount.clone().into())));
    table
}

fn alert_table(alert: &WantedAlert) -> Table {
    let mut table = alert.settings.as_ref().map(keys).unwrap_or_default();
    table.extend(alert.id.and_then(|id| i64::try_from(id).ok()).map(|id| ("id".into(), id.into())));
    table
}

fn keys<S: Settings>(settings: &S) -> Table {
    members(S::TABLE, Json::of(settings).object())
}

/// A key for each setting that has a value.
fn members(settings: &[Setting], object: &serde_json::Value) -> Table {
    let mut table = Table::new();
    for setting in settings {
        let Some(value) = setting.value_in(object) else { continue };
        let mut texts = setting.texts(value);
        let value: Value = match (&setting.kind, value.as_bool(), value.as_i64()) {
            (Kind::Group(group), ..) => {
                table.extend(members(group, value));
                continue;
            }
            (Kind::Section(section), ..) => members(section, value).into(),
            (Kind::Switch | Kind::Flag, Some(false), _) if setting.default.is_none() => continue,
            (Kind::Paragraph, ..) if *value == "" => continue,
            (_, Some(is_on), _) => is_on.into(),
            (Kind::Count(_) | Kind::Number(_) | Kind::Integer(_), _, Some(number)) => number.into(),
            _ if value.is_array() => texts.into(),
            _ => texts.pop().unwrap_or_default().into(),
        };
        table.insert(setting.name.into(), value);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apply::mounts_file::{self, tests::look_up};

    #[test]
    fn exported_file_is_read_back_unchanged() {
        let mut file: Vec<_> =
            mounts_file::HELP.lines().filter(|line| line.starts_with("  ") && !line.contains("password")).collect();
        file.push(
            r#"
            ["/r"]
            username = "studio"
            relay = ["http://a.test/1,http://2"]
            relay-on-demand = true
            hold = "90s"
            convert-sources = false
            ["/r".djs."Jo 'DJ' \"X\".2"]
            until = 2027-01-05T20:00:00.5+01:00
            priority = -3
            ["/r".shows.Talk]
            description = "two\nlines"
            relay = ["http://a.test/1,2"]
            [aliases."/public/r/feed"]
            mount = "/r"
            kind = "feed"
            show = "Talk"
            [playlists.all]
            folder = ["/", "Jazz"]
            track = "a, b.mp3"
            mount = "/r"
            normalize = false
            crossfade = "off"
            [playlists.hour]
            clock = ["all", "night", "all"]
            slot = ["Mon 06:00-10:00"]
            last-date = 2027-03-31
            insert-at-minutes = [20, 50]
            on-time = true
            [playlists.old]
            folder = "/"
            artist = ["Earth, Wind & Fire"]
            year = "-1979"
            older-than = "30d"
            [[downloads."Weather/now.mp3"]]
            url = "https://a.test/{yyyy}.mp3"
            at = ["05:50"]
            [[downloads."Weather/now.mp3"]]
            url = "https://b.test/feed"
            mount = "/r"
            "#,
        );
        let mut wanted = mounts_file::read(file.join("\n").as_bytes(), &look_up).unwrap();
        for mount in &mut wanted.mounts {
            mount.djs.get_or_insert_default();
            mount.shows.get_or_insert_default();
            if let Some(settings) = mount.settings.as_mut().filter(|_| mount.listeners.is_some()) {
                settings.require_account = Some(false);
            }
        }
        let exported = to_table(&wanted).to_string();
        assert_eq!(mounts_file::read(exported.as_bytes(), &look_up), Ok(wanted), "{exported}");
    }
}
