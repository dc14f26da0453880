//! The common form of everything that an import brings.

use std::fmt;

use autoradio_text::unicode;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::base::error::CliError;

/// An item's settings, under their names in JSON. A missing one has its default. A wanted value of `null` is unknown,
/// as for a file that the backup lacks, and leaves the setting as it is.
pub(super) type Fields = serde_json::Map<String, Value>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    #[default]
    Track,
    Episode,
    Mount,
    Dj,
    Show,
    Playlist,
    Download,
    Alias,
    Ban,
    Hook,
    Alert,
    User,
}

impl Kind {
    /// The word in a reply of `apply`, and in the keys of the record.
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Track => "track",
            Self::Episode => "episode",
            Self::Mount => "mount",
            Self::Dj => "dj",
            Self::Show => "show",
            Self::Playlist => "playlist",
            Self::Download => "download",
            Self::Alias => "alias",
            Self::Ban => "ban",
            Self::Hook => "hook",
            Self::Alert => "alert",
            Self::User => "user",
        }
    }
}

/// Identifies an item in the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Id {
    pub(super) kind: Kind,
    /// The mount of a DJ, a show or an episode.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) mount: String,
    /// The id of a track, a hook or an alert; the guid of an episode; or else the name.
    pub(super) name: String,
}

impl Id {
    pub(super) fn new(kind: Kind, name: impl Into<String>) -> Self {
        Self::of_mount(kind, "", name)
    }

    pub(super) fn of_mount(kind: Kind, mount: &str, name: impl Into<String>) -> Self {
        Self { kind, mount: mount.into(), name: name.into() }
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind.word(), self.name)?;
        if self.mount.is_empty() { Ok(()) } else { write!(f, " of {}", self.mount) }
    }
}

/// The part of a backup that an item belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    Station(u32),
    Location(u32),
    Installation,
}

impl Scope {
    /// The start of its keys in the record.
    pub(super) fn prefix(self) -> String {
        match self {
            Self::Station(id) => format!("s{id}/"),
            Self::Location(id) => format!("l{id}/"),
            Self::Installation => "all/".into(),
        }
    }

    /// An item's key in the record. `identity` must stay the same in later backups.
    pub(super) fn key(self, kind: Kind, identity: impl fmt::Display) -> String {
        format!("{}{}/{}", self.prefix(), kind.word(), &sha256(&identity.to_string())[..16])
    }
}

/// A mount, DJ, show, playlist, download or alias as the backup has it.
#[derive(Clone, Debug)]
pub(super) struct Item {
    pub(super) key: String,
    pub(super) id: Id,
    pub(super) fields: Fields,
    /// A mount's password, or a DJ's password hash.
    pub(super) secret: String,
    /// The mount to which a playlist or a download belongs; empty if it is shared.
    pub(super) owner: String,
}

impl Item {
    pub(super) fn new(key: String, id: Id, fields: Fields) -> Self {
        Self { key, id, fields, secret: String::new(), owner: String::new() }
    }
}

/// The field that stands for a DJ's or a user's password. Its value is the digest of the hash.
pub(super) const PASSWORD: &str = "password";
/// The field of a user whose password hash another program has made.
pub(super) const FOREIGN_HASH: &str = "foreign_hash";
/// The field that stands for a user's role and prefix.
pub(super) const ROLE: &str = "role";
/// The field of a playlist that has its `tracks` and its `folders`. They are one field, because they change together.
pub(super) const CONTENT: &str = "content";

pub(super) fn sha256(text: &str) -> String {
    HEXLOWER.encode(&Sha256::digest(text))
}

pub(super) fn is_blank(value: &Value) -> bool {
    value.is_null() || value == "" || value.as_array().is_some_and(Vec::is_empty)
}

/// The settings that have a value.
pub(super) fn fields_of(settings: &impl Serialize) -> Fields {
    let Ok(Value::Object(mut fields)) = serde_json::to_value(settings) else { return Fields::new() };
    fields.retain(|_, value| !is_blank(value));
    fields
}

pub(super) fn settings_of<S: DeserializeOwned>(fields: Fields) -> Result<S, CliError> {
    serde_json::from_value(fields.into()).map_err(|error| CliError::Usage(format!("import: invalid setting: {error}")))
}

/// Replaces the characters that no path of the library may have.
pub(super) fn library_path(folder: &str, path: &str) -> String {
    let path = format!("{folder}/{path}").replace(char::is_control, "_");
    unicode::composed(path.trim_matches('/')).into_owned()
}
