//! What a mount plays while it has no source.

use std::{fmt, str::FromStr};

use autoradio_text::{InvalidValue, invalid};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

use crate::{FileName, MountName};

/// One entry of a mount's fallback list. Its text form is `/other.ogg`, `file:night.mp3` or `silence`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fallback {
    /// Another mount.
    Mount(MountName),
    /// An uploaded file. Requires [`crate::Level::SECOND`].
    File(FileName),
    /// Silence in the mount's own codec.
    Silence,
    /// The mount's playlists. It is never in the stored list: see [`crate::Mount::stand_ins`].
    Playout,
}

const SILENCE: &str = "silence";
pub(crate) const PLAYOUT: &str = "playout";
const FILE: &str = "file:";

impl FromStr for Fallback {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        if let Some(name) = text.strip_prefix(FILE) {
            return name.parse().map(Self::File);
        }
        match text {
            SILENCE => Ok(Self::Silence),
            mount if mount.starts_with('/') => MountName::parse(mount).map(Self::Mount),
            other => Err(invalid!(
                "{other:?} is not a valid fallback: give a mount such as /other.ogg, {FILE}NAME, or {SILENCE}"
            )),
        }
    }
}

impl fmt::Display for Fallback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Mount(mount) => mount.fmt(f),
            Self::File(name) => write!(f, "{FILE}{name}"),
            Self::Silence => f.write_str(SILENCE),
            Self::Playout => f.write_str(PLAYOUT),
        }
    }
}

impl Serialize for Fallback {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Fallback {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

impl FileName {
    /// Parses a reference to an uploaded file: `file:NAME`.
    ///
    /// # Errors
    /// The prefix is missing, or the name is invalid.
    pub fn from_reference(text: &str) -> Result<Self, InvalidValue> {
        let missing = || invalid!("{text:?} does not name an uploaded file: give {FILE}NAME; see radioctl list-files");
        text.strip_prefix(FILE).ok_or_else(missing)?.parse()
    }

    /// The inverse of [`FileName::from_reference`].
    #[must_use]
    pub fn to_reference(&self) -> String {
        format!("{FILE}{self}")
    }
}

/// Stores a mount's intro as `file:NAME`, like a file among its fallbacks.
pub(crate) mod intro_serde {
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

    use crate::FileName;

    #[allow(clippy::ref_option, reason = "serde passes a reference to the field")]
    pub(crate) fn serialize<S: Serializer>(intro: &Option<FileName>, serializer: S) -> Result<S::Ok, S::Error> {
        intro.as_ref().map(FileName::to_reference).serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<FileName>, D::Error> {
        let text = Option::<String>::deserialize(deserializer)?;
        text.as_deref().map(FileName::from_reference).transpose().map_err(D::Error::custom)
    }
}
