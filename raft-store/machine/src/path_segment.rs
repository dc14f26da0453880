//! Rejects new names that the HTTP API could not address.

use autoradio_text::{InvalidValue, invalid};

use crate::{AuthCommand, Command, Machine, Mount, Refusal, file, schema};

/// Checks a name that becomes a segment of a URL's path. Browsers and curl remove the segments `.` and `..`, even if
/// they are percent-encoded.
pub fn check_addressable(name: &str) -> Result<(), InvalidValue> {
    match name {
        "." | ".." => Err(invalid!("{name:?} cannot be a name, because no URL can contain it; choose another name")),
        _ => Ok(()),
    }
}

impl Machine {
    /// Checks the names of new users, files and DJs. Stored names keep working, so that they can be deleted.
    pub(crate) fn check_new_names(&self, command: &Command) -> Result<(), Refusal> {
        let check =
            |kind: &str, name: &str| check_addressable(name).map_err(|why| schema::invalid(kind.as_bytes(), why));
        match command.inner() {
            Command::Auth(change) => {
                let all = if let AuthCommand::All(all) = change { &all[..] } else { std::slice::from_ref(change) };
                all.iter().try_for_each(|change| match change {
                    AuthCommand::UserAdd { name, .. } => check("user", name),
                    _ => Ok(()),
                })
            }
            command => command.each_put(&mut |put| {
                if let Some(name) = put.key.strip_prefix(file::NAMES.as_bytes()) {
                    return check("file", &String::from_utf8_lossy(name));
                }
                let Ok(schema::KeyKind::Mount(name)) = schema::kind(&put.key) else { return Ok(()) };
                let is_new = |dj: &&String| self.catalog.mounts.get(&name).is_none_or(|it| !it.djs.contains_key(*dj));
                let djs = Mount::from_json(&put.value).unwrap_or_default().djs;
                djs.keys().filter(is_new).try_for_each(|dj| check("DJ", dj))
            }),
        }
    }
}
