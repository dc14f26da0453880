//! One table for each resource. `docs/contributing.md` has the recipes for a new setting and for a new resource.

mod alert;
mod dj;
mod download;
pub(crate) mod mount;
mod playlist;
mod show;

use autoradio_proto::admin::{
    AlertSettings, DjSettings, DownloadSettings, MountSettings, PlaylistSettings, ShowSettings,
};

use crate::{Setting, Settings};

/// Each resource's name, and its table.
pub const TABLES: [(&str, &[Setting]); 6] = [
    ("mount", MountSettings::TABLE),
    ("show", ShowSettings::TABLE),
    ("playlist", PlaylistSettings::TABLE),
    ("download", DownloadSettings::TABLE),
    ("dj", DjSettings::TABLE),
    ("alert", AlertSettings::TABLE),
];
