//! The options for a show's settings.

use autoradio_machine::show::Recurrence;
use autoradio_proto::admin::ShowSettings;
use autoradio_text::duration::{self, SECOND};
use clap::{Args, ValueEnum};

fn parse_expiry(text: &str) -> Result<u32, duration::DurationError> {
    duration::check_bare_number(text, duration::HOUR, duration::DAY)?;
    duration::parse_count(text, SECOND)
}

#[derive(Debug, Args)]
pub(crate) struct SettingsArgs {
    /// A weekly time such as "Tue 20:00-22:00", or one date such as "2027-01-05 20:00-22:00"; can be repeated, and
    /// replaces all slots
    #[arg(long = "slot", value_name = "SLOT")]
    slots: Vec<String>,
    /// weekly, every-second-week or once; or first to fifth or last, for that weekday of each month [default: weekly]
    #[arg(long, value_name = "WEEKS")]
    runs: Option<Recurrence>,
    /// The first date, such as 2027-01-05 [default: today]
    #[arg(long, value_name = "DATE")]
    from: Option<String>,
    /// The last date
    #[arg(long, value_name = "DATE")]
    until: Option<String>,
    /// The public description
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// The picture: an http or https URL, or file:NAME for an uploaded file
    #[arg(long, value_name = "URL|file:NAME")]
    cover: Option<String>,
    /// A DJ who sends the show; can be repeated, and replaces all its DJs
    #[arg(long = "dj", value_name = "NAME")]
    djs: Vec<String>,
    /// Play this playlist
    #[arg(long, value_name = "NAME", conflicts_with_all = ["relay", "repeat_of"])]
    playlist: Option<String>,
    /// Relay this stream; can be repeated, and the first URL that works is used
    #[arg(long, value_name = "URL", conflicts_with = "repeat_of")]
    relay: Vec<String>,
    /// Let the relay fetch from private addresses; needs the owner role
    #[arg(long, alias = "allow-private", value_name = "true|false", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    relay_allow_private: Option<bool>,
    /// Play the latest episode of this show
    #[arg(long, value_name = "SHOW")]
    repeat_of: Option<String>,
    /// Let playout finish its track before the show starts, instead of fading it out
    #[arg(long, value_name = "true|false", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    finish_track: Option<bool>,
    /// Play the episodes on the public page; a streaming licence does not cover that
    #[arg(long, value_name = "true|false", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    listen_again: Option<bool>,
    /// Publish the episodes as a podcast feed; a streaming licence does not cover that
    #[arg(long, value_name = "true|false", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    podcast: Option<bool>,
    /// How long an episode is public [default: 14d]
    #[arg(long, value_name = "TIME", value_parser = parse_expiry)]
    expire: Option<u32>,
    /// The feed's author [default: the stream's name]
    #[arg(long, value_name = "TEXT")]
    author: Option<String>,
    /// The feed's language, such as en
    #[arg(long, value_name = "CODE")]
    language: Option<String>,
    /// The feed's category, one of Apple's, such as Music or "Music History"
    #[arg(long, value_name = "NAME")]
    category: Option<String>,
    /// Mark the feed as explicit
    #[arg(long, value_name = "true|false", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    explicit: Option<bool>,
    /// The owner's address in the feed, which Spotify needs; it becomes public
    #[arg(long, value_name = "ADDRESS")]
    email: Option<String>,
    /// The podcast:guid of a podcast that moves here from another host
    #[arg(long, value_name = "UUID")]
    guid: Option<String>,
    /// Send subscribers to the feed at another host
    #[arg(long, value_name = "URL")]
    moved_to: Option<String>,
}

impl SettingsArgs {
    pub(super) fn to_wire(&self, name: Option<&String>) -> ShowSettings {
        ShowSettings {
            name: name.cloned(),
            description: self.description.clone(),
            cover: self.cover.clone(),
            slots: self.slots.clone(),
            runs: self.runs.map(String::from),
            from: self.from.clone(),
            until: self.until.clone(),
            djs: self.djs.clone(),
            playlist: self.playlist.clone(),
            relay_urls: self.relay.clone(),
            relay_allow_private: self.relay_allow_private,
            repeat_of: self.repeat_of.clone(),
            finish_track: self.finish_track,
            listen_again: self.listen_again,
            podcast: self.podcast,
            expire_s: self.expire,
            author: self.author.clone(),
            language: self.language.clone(),
            category: self.category.clone(),
            explicit: self.explicit,
            email: self.email.clone(),
            guid: self.guid.clone(),
            moved_to: self.moved_to.clone(),
        }
    }
}

/// The settings that `--clear` accepts.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Clearable {
    Description,
    Cover,
    Until,
    #[value(alias = "dj")]
    Djs,
    Playlist,
    Relay,
    RepeatOf,
    Expire,
    Author,
    Language,
    Category,
    Email,
    Guid,
    MovedTo,
}

impl Clearable {
    /// The setting's name in the API.
    pub(super) fn field(self) -> &'static str {
        match self {
            Self::Description => "description",
            Self::Cover => "cover",
            Self::Until => "until",
            Self::Djs => "djs",
            Self::Playlist => "playlist",
            Self::Relay => "relay_urls",
            Self::RepeatOf => "repeat_of",
            Self::Expire => "expire_s",
            Self::Author => "author",
            Self::Language => "language",
            Self::Category => "category",
            Self::Email => "email",
            Self::Guid => "guid",
            Self::MovedTo => "moved_to",
        }
    }
}
