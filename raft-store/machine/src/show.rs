//! Shows: the entries of a mount's schedule. They are stored in their mount.

mod publishing;
mod times;

use autoradio_text::{InvalidValue, invalid};
use serde::{Deserialize, Serialize};

pub use self::{
    publishing::Publishing,
    times::{DateChange, Recurrence, Times},
};
use crate::{
    FileName, Mount, Relay, UniqueId, check_addressable,
    library::{PlaylistName, TrackId},
    mount::{check_cover, is_default, uploaded_cover},
};

/// A show.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Show {
    /// Public addresses and episodes refer to the id, so they outlast a new name.
    pub id: UniqueId,
    /// The public name, which is unique within the mount.
    pub name: String,
    /// The public description. It may have several lines.
    #[serde(default, skip_serializing_if = "is_default")]
    pub description: String,
    /// An http or https URL, or `file:NAME`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cover: Option<String>,
    /// The times of its broadcasts.
    pub times: Times,
    /// The login names of the DJs who may send during the show. They are not public.
    #[serde(default, skip_serializing_if = "is_default")]
    pub djs: Vec<String>,
    /// Plays while none of the DJs sends, unless a file was uploaded for the broadcast.
    #[serde(default, skip_serializing_if = "is_default")]
    pub content: Option<Content>,
    /// Whether playout may finish its track before the show starts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub finish_track: bool,
    /// Whether the mount's inserts play during the show's playlist.
    #[serde(default, skip_serializing_if = "is_default")]
    pub inserts: bool,
    /// How its episodes are published.
    #[serde(default, skip_serializing_if = "is_default")]
    pub publishing: Publishing,
}

/// The audio of a show that needs no DJ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Content {
    /// A playlist of the library.
    Playlist(PlaylistName),
    /// Another station's stream. It is never on demand.
    Relay(Relay),
    /// The latest episode of another show of the mount.
    RepeatOf(UniqueId),
    /// A track of the library, such as a fetched one. It plays once, as an uploaded file does.
    Track(TrackId),
}

impl Show {
    /// The most shows of a mount. All are part of the mount's value in the store.
    pub const PER_MOUNT_MAX: usize = 200;
    /// The longest name.
    pub const NAME_BYTES_MAX: usize = 200;
    /// The longest description, which is the limit of Apple's podcast directory.
    pub const DESCRIPTION_BYTES_MAX: usize = 4_000;
    /// The most DJs of one show.
    pub const DJS_MAX: usize = 16;

    /// The uploaded file that `cover` names.
    #[must_use]
    pub fn cover_file(&self) -> Option<FileName> {
        uploaded_cover(self.cover.as_deref()?)
    }

    /// The show's playlist, if it has one.
    #[must_use]
    pub fn playlist(&self) -> Option<&PlaylistName> {
        if let Some(Content::Playlist(name)) = &self.content { Some(name) } else { None }
    }

    /// The show's relay, if it has one.
    #[must_use]
    pub fn relay(&self) -> Option<&Relay> {
        if let Some(Content::Relay(relay)) = &self.content { Some(relay) } else { None }
    }

    /// The show's track, if it has one.
    #[must_use]
    pub fn track(&self) -> Option<TrackId> {
        if let Some(Content::Track(id)) = self.content { Some(id) } else { None }
    }

    /// Whether it is broadcast. Otherwise it has only uploaded episodes.
    #[must_use]
    pub fn has_times(&self) -> bool {
        !self.times.slots.is_empty()
    }

    /// The id of the show that this one repeats.
    #[must_use]
    pub fn repeat_of(&self) -> Option<UniqueId> {
        if let Some(Content::RepeatOf(id)) = self.content { Some(id) } else { None }
    }

    /// Whether the DJ with this login name belongs to the show.
    #[must_use]
    pub fn has_dj(&self, name: &str) -> bool {
        self.djs.iter().any(|dj| dj == name)
    }

    fn check(&self, mount: &Mount) -> Result<(), InvalidValue> {
        check_name(&self.name)?;
        let is_control = |c: char| c.is_control() && c != '\n';
        if self.description.len() > Self::DESCRIPTION_BYTES_MAX || self.description.contains(is_control) {
            let max = Self::DESCRIPTION_BYTES_MAX;
            return Err(invalid!("the description must be at most {max} bytes without control characters")
                .in_field("description"));
        }
        check_cover(self.cover.as_deref())?;
        self.times.check()?;
        self.publishing.check()?;
        if self.djs.len() > Self::DJS_MAX {
            return Err(invalid!("a show can have at most {} DJs", Self::DJS_MAX));
        }
        if let Some(unknown) = self.djs.iter().find(|dj| !mount.djs.contains_key(*dj)) {
            return Err(invalid!("the mount has no DJ {unknown:?}; add the DJ first").in_field("djs"));
        }
        match &self.content {
            Some(Content::Relay(relay)) => relay.check(),
            Some(Content::RepeatOf(id)) => match mount.show(*id) {
                Some(original) if original.repeat_of().is_none() => Ok(()),
                Some(original) => Err(invalid!("it cannot repeat {:?}, which is itself a repeat", original.name)),
                None => Err("the show that it repeats does not exist".into()),
            },
            Some(Content::Playlist(_) | Content::Track(_)) | None => Ok(()),
        }
    }
}

fn check_name(name: &str) -> Result<(), InvalidValue> {
    let max = Show::NAME_BYTES_MAX;
    if !(1..=max).contains(&name.len()) || name.contains(char::is_control) || name.trim() != name {
        return Err(invalid!("the name must be 1 to {max} bytes, without control characters or spaces at the ends")
            .in_field("name"));
    }
    check_addressable(name)
}

impl Mount {
    /// The show with this id.
    #[must_use]
    pub fn show(&self, id: UniqueId) -> Option<&Show> {
        self.shows.iter().find(|show| show.id == id)
    }

    /// The show with this id or name. The case of a name is ignored.
    #[must_use]
    pub fn find_show(&self, id_or_name: &str) -> Option<&Show> {
        let name = id_or_name.trim().to_lowercase();
        let by_id = self.shows.iter().find(|show| show.id.to_string() == name);
        by_id.or_else(|| self.shows.iter().find(|show| show.name.to_lowercase() == name))
    }

    /// Whether a show's broadcasts are published or repeated. The mount is then recorded even without `record_s`.
    #[must_use]
    pub fn needs_episodes(&self, show: &Show) -> bool {
        show.has_times()
            && (show.publishing.is_on() || self.shows.iter().any(|other| other.repeat_of() == Some(show.id)))
    }

    /// The uploaded pictures of the mount: its cover, its logo, and the covers of its shows.
    pub fn cover_files(&self) -> impl Iterator<Item = FileName> {
        self.cover_file().into_iter().chain(self.logo_file()).chain(self.shows.iter().filter_map(Show::cover_file))
    }

    pub(crate) fn check_shows(&self) -> Result<(), InvalidValue> {
        if self.shows.len() > Show::PER_MOUNT_MAX {
            return Err(invalid!("a mount can have at most {} shows", Show::PER_MOUNT_MAX));
        }
        if self.transcode.is_some() && !self.shows.is_empty() {
            return Err("a transcoding mount cannot have shows; add them to its source mount".into());
        }
        let names: Vec<_> = self.shows.iter().map(|show| show.name.to_lowercase()).collect();
        self.shows.iter().enumerate().try_for_each(|(at, show)| {
            let name: String = show.name.chars().take(Show::NAME_BYTES_MAX).collect();
            if names[..at].contains(&names[at]) || self.shows[..at].iter().any(|other| other.id == show.id) {
                return Err(invalid!("the mount already has a show named {name:?}"));
            }
            show.check(self).map_err(|reason| reason.within(format_args!("show {name:?}")))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stored shows must stay readable, so this text may only gain fields.
    const STORED: &str = concat!(
        r#"[{"id":"1","name":"Jazz","description":"Two\nlines","cover":"file:a.png","#,
        r#""times":{"slots":["Tue 20:00-22:00"],"runs":"every-second-week","from":"2027-01-05","until":"2027-12-31","#,
        r#""changes":{"2027-01-19T20:00:00":"cancelled","#,
        r#""2027-02-02T20:00:00":{"moved":{"date":"2027-02-03","slot":"Wed 18:00-20:00"}}},"set_ms":7},"#,
        r#""content":{"playlist":"jazz"},"finish_track":true,"publishing":{"listen_again":true,"podcast":true,"#,
        r#""expire_s":60,"author":"Radio","language":"pt-br","category":"Music","explicit":true}},"#,
        r#"{"id":"2","name":"Again","times":{"slots":["Sun 10:00-12:00"],"runs":"third","#,
        r#""from":"2027-01-05","set_ms":0},"content":{"repeat_of":"1"}}]"#,
    );

    #[test]
    fn stored_shows_round_trip() {
        let mut mount = Mount { shows: serde_json::from_str(STORED).unwrap(), ..Mount::default() };
        assert_eq!(serde_json::to_string(&mount.shows).unwrap(), STORED);
        assert_eq!(mount.check_shows(), Ok(()));
        mount.shows.remove(0);
        assert!(mount.check_shows().is_err(), "the repeated show is missing");
    }
}
