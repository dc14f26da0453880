//! Parses the parts of the file for `apply` that have no table of settings: passwords, listener accounts, users,
//! webhooks, DNS records, bans and the cluster's settings. No IO.

use autoradio_machine::Setting;
use autoradio_proto::admin::{BanInfo, HookInfo, NewListener, SettingValue, WantedDnsRecord, WantedUser};
use autoradio_text::file::spelling;
use jiff::Timestamp;
use toml::{Table, Value};

use super::mounts_file::{Mistake, VALUES_MAX, text, values};
use crate::base::duration;

/// The most addresses or user agents in one table of bans, which is the cluster's limit.
const BANS_MAX: usize = 100_000;

/// A table whose keys are all known.
struct Keys(Table);

impl Keys {
    fn of(table: Table, known: &[&str]) -> Result<Self, Mistake> {
        let table = Table::from_iter(table.into_iter().map(|(key, value)| (key.replace('_', "-"), value)));
        let Some(key) = table.keys().find(|key| !known.contains(&key.as_str())) else { return Ok(Self(table)) };
        let (list, suggestion) = (known.join(", "), spelling::suggestion(key, known.iter().copied()));
        Err(Mistake::new(key, format!("unknown setting {key}; valid settings are {list}{suggestion}")))
    }

    fn optional(&self, key: &str) -> Result<Option<String>, Mistake> {
        self.0.get(key).map(|value| text(key, value)).transpose()
    }

    fn required(&self, key: &str) -> Result<String, Mistake> {
        self.optional(key)?.ok_or_else(|| Mistake::new("", format!("the key {key} is missing")))
    }

    fn list(&self, key: &str, max: usize) -> Result<Vec<String>, Mistake> {
        let Some(value) = self.0.get(key) else { return Ok(Vec::new()) };
        values(key, value, max)?.iter().map(|value| text(key, value)).collect()
    }
}

/// Takes the key `password`, and returns the password and the hash. At most one of them is not empty.
pub(super) fn take_password(table: &mut Table) -> Result<(String, String), Mistake> {
    let is_given = |value: &Value| value.as_str().is_some_and(|text| !text.is_empty());
    match table.remove("password") {
        None => Ok(Default::default()),
        Some(password) if is_given(&password) => Ok((text("password", &password)?, String::new())),
        Some(Value::Table(inner)) if inner.len() == 1 && inner.get("hash").is_some_and(is_given) => {
            Ok((String::new(), text("password", &inner["hash"])?))
        }
        Some(_) => Err(Mistake::new(
            "password",
            r#"password must be { file = "PATH" }, { env = "NAME" }, { hash = "HASH" }, or a text in quotes that is not empty"#,
        )),
    }
}

pub(super) fn parse_listener(name: &str, table: Table) -> Result<NewListener, Mistake> {
    let (password, password_hash) = take_password(&mut Keys::of(table, &["password"])?.0)?;
    Ok(NewListener { name: name.into(), password, password_hash })
}

pub(super) fn parse_user(name: &str, table: Table) -> Result<WantedUser, Mistake> {
    let mut keys = Keys::of(table, &["role", "prefix", "password"])?;
    let (password, password_hash) = take_password(&mut keys.0)?;
    let (role, prefixes) = (keys.required("role")?, keys.list("prefix", VALUES_MAX)?);
    Ok(WantedUser { name: name.into(), role, prefixes, password, password_hash })
}

pub(super) fn take_id(table: &mut Table, kind: &str) -> Result<Option<u64>, Mistake> {
    let number = |id: Value| id.as_integer().and_then(|id| id.try_into().ok());
    let invalid = || Mistake::new("id", format!("id must be a number from radioctl {kind} list"));
    table.remove("id").map(|id| number(id).ok_or_else(invalid)).transpose()
}

pub(super) fn parse_hook(table: Table) -> Result<HookInfo, Mistake> {
    let mut keys = Keys::of(table, &["event", "url", "mount", "method", "id"])?;
    Ok(HookInfo {
        id: take_id(&mut keys.0, "hook")?.unwrap_or(0),
        event: keys.required("event")?,
        url: keys.required("url")?,
        method: keys.optional("method")?.unwrap_or_default(),
        mount: keys.optional("mount")?,
        last_delivery: None,
    })
}

pub(super) fn parse_dns(table: Table) -> Result<WantedDnsRecord, Mistake> {
    let keys = Keys::of(table, &["name", "type", "value", "ttl"])?;
    let ttl_s = keys.optional("ttl")?.map(|ttl| duration::parse_s(&ttl)).transpose();
    Ok(WantedDnsRecord {
        name: keys.required("name")?,
        r#type: keys.required("type")?,
        values: keys.list("value", VALUES_MAX)?,
        ttl_s: ttl_s.map_err(|error| Mistake::new("ttl", format!("ttl: {error}")))?,
    })
}

/// One table has all bans with the same end and reason.
pub(super) fn parse_bans(table: Table) -> Result<Vec<BanInfo>, Mistake> {
    let keys = Keys::of(table, &["address", "user-agent", "until", "reason"])?;
    let to_ms = |until: String| {
        let time = until.parse::<Timestamp>().ok().and_then(|time| time.as_millisecond().try_into().ok());
        time.ok_or_else(|| {
            Mistake::new("until", "until needs a time with an offset, such as 2027-01-05T20:00:00+01:00")
        })
    };
    let (until_ms, reason) = (keys.optional("until")?.map(to_ms).transpose()?, keys.optional("reason")?);
    let ban = BanInfo { until_ms, reason: reason.unwrap_or_default(), ..BanInfo::default() };
    if !keys.0.contains_key("address") && !keys.0.contains_key("user-agent") {
        return Err(Mistake::new("", "a ban needs an address or a user-agent"));
    }
    let networks = keys.list("address", BANS_MAX)?.into_iter().map(|network| BanInfo { network, ..ban.clone() });
    let agents = keys.list("user-agent", BANS_MAX)?.into_iter().map(|user_agent| BanInfo { user_agent, ..ban.clone() });
    Ok(networks.chain(agents).collect())
}

pub(super) fn parse_settings(value: Value) -> Result<Vec<SettingValue>, Mistake> {
    let Value::Table(table) = value else { return Err(Mistake::new("", "begin the settings with the line [cluster]")) };
    // `trial` is the state of one cluster. A file that ended it would let a copy write to the original's archive.
    let known = Vec::from_iter(Setting::ALL.into_iter().filter(|it| *it != Setting::Trial).map(Setting::name));
    let keys = Keys::of(table, &known)?;
    let setting =
        |name: &String| Ok(SettingValue { name: name.clone(), value: keys.list(name, VALUES_MAX)?.join(",") });
    keys.0.keys().map(setting).collect()
}
