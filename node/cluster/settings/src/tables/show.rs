//! The table of a show's settings.
//!
//! Its times and its content depend on the date and on the mount's other shows, so `autoradio_schedule` stores those.

use autoradio_machine::{
    Relay, Slot,
    show::{Content, Publishing, Recurrence, Show},
};
use autoradio_proto::admin::ShowSettings;
use autoradio_text::{InvalidValue, duration, redact};

use crate::{
    Kind::{Items, LongDuration, OptionalBool, Paragraph, Switch, Text},
    Resource, Setting,
    resource::settings_table,
    stored::{Stored, Style},
};

settings_table! {
    Show as ShowSettings, Tidy;
    fields {
        name: Setting::new("name", "Name", Text("NAME"), "The public name, in the schedule and the player")
            .limits("200 bytes; unique within the mount")
            .argument(),
        description: Setting::new("description", "Description", Paragraph, "The public description").limits("4000 bytes"),
        cover: Setting::new("cover", "Cover", Text("URL|file:NAME"), "The picture: an http or https URL, or an uploaded file"),
        djs: Setting::new("dj", "DJs", Items("NAME", Show::DJS_MAX), "A DJ who sends the show"),
        finish_track: Setting::new(
            "finish-track",
            "Let the last track finish",
            Switch,
            "Let the playlist's track end before the show starts, instead of fading it out",
        ),
        inserts: Setting::new("inserts", "Inserts", OptionalBool, "Play the mount's jingles, spots and news during the show's playlist")
            .default("true for a show that gets a playlist")
            .permanent(),
    }
    combined {
        slots: Vec<String> = Setting::new(
            "slot",
            "Times",
            Items("SLOT", Slot::PER_DJ_MAX),
            "A weekly time such as \"Tue 20:00-22:00\", or one date such as \"2027-01-05 20:00-22:00\"",
        )
        .permanent(),
        runs: Option<String> = Setting::new(
            "runs",
            "Runs",
            Text("WEEKS"),
            "weekly, every-second-week or once; or first to fifth or last, for that weekday of each month",
        )
        .default("weekly")
        .parser(|text| text.parse::<Recurrence>().map(|runs| runs.to_string().into()))
        .restriction(),
        from: Option<String> = Setting::new("from", "First date", Text("DATE"), "The first date, such as 2027-01-05")
            .default("today")
            .permanent(),
        until: Option<String> = Setting::new("until", "Last date", Text("DATE"), "The last date").restriction(),
        playlist: Option<String> = Setting::new("playlist", "Playlist", Text("NAME"), "Play this playlist")
            .excludes(&["relay", "repeat-of"]),
        track: Option<String> = Setting::new("track", "Track", Text("TRACK"), "Play this track of the library once, such as a fetched one")
            .excludes(&["playlist", "relay", "repeat-of"]),
        relay_urls: Vec<String> = Setting::new(
            "relay",
            "URLs to relay",
            Items("URL", Relay::URLS_MAX),
            "Relay this stream. The first URL that works is used",
        )
        .excludes(&["repeat-of"]),
        relay_allow_private: Option<bool> = Setting::new(
            "relay-allow-private",
            "Allow private addresses",
            Switch,
            "Let the relay fetch from private addresses",
        )
        .limits("only an owner may set it"),
        repeat_of: Option<String> =
            Setting::new("repeat-of", "Show to repeat", Text("SHOW"), "Play the latest episode of this show"),
    }
    in publishing: Publishing {
        listen_again: Setting::new(
            "listen-again",
            "Listen again",
            Switch,
            "Play the episodes on the public page. A streaming licence does not cover that",
        ),
        podcast: Setting::new(
            "podcast",
            "Podcast feed",
            Switch,
            "Publish the episodes as a podcast feed. A streaming licence does not cover that",
        ),
        expire_s: Setting::new(
            "expire",
            "Episodes expire after",
            LongDuration(Publishing::EXPIRE_S),
            "How long an episode is public, from the end of its broadcast",
        )
        .default("never for a podcast, and otherwise 14d")
        .usual_unit(duration::DAY)
        .restriction(),
        author: Setting::new("author", "Author", Text("TEXT"), "The feed's author").default("the mount's name"),
        language: Setting::new("language", "Language", Text("CODE"), "The feed's language, such as en, de or pt-br"),
        category: Setting::new(
            "category",
            "Category",
            Text("NAME"),
            "The feed's category, one of Apple's, such as Music or \"Music History\"",
        ),
        explicit: Setting::new("explicit", "Explicit content", Switch, "Mark the feed as explicit"),
        email: Setting::new(
            "email",
            "Email address",
            Text("ADDRESS"),
            "The owner's address in the feed, to which Spotify sends a code. It becomes public",
        ),
        guid: Setting::new(
            "guid",
            "Earlier podcast id",
            Text("UUID"),
            "The podcast:guid of a podcast that moves here from another host",
        ),
        moved_to: Setting::new("moved-to", "Moved to", Text("URL"), "Send subscribers to the feed at another host"),
    }
    other { id, times, content }
}

impl Resource for Show {
    type Settings = ShowSettings;

    /// `repeat_of` is the other show's id.
    fn read(&self) -> ShowSettings {
        let combined = Combined {
            slots: self.times.slots.iter().map(Slot::to_string).collect(),
            runs: Some(self.times.runs.to_string()),
            from: Some(self.times.from.to_string()),
            until: self.times.until.map(|date| date.to_string()),
            playlist: self.playlist().map(ToString::to_string),
            track: self.track().map(|id| id.to_string()),
            relay_urls: self.relay().into_iter().flat_map(|relay| &relay.urls).map(|url| redact::url(url)).collect(),
            relay_allow_private: self.relay().map(|relay| relay.allow_private),
            repeat_of: self.repeat_of().map(|id| id.to_string()),
        };
        read_fields(self, combined)
    }

    fn update(&mut self, settings: &ShowSettings) -> Result<(), InvalidValue> {
        update_fields(self, settings)?;
        self.description = self.description.replace("\r\n", "\n").replace('\t', " ");
        let Publishing { language, category, .. } = &mut self.publishing;
        *language = language.as_ref().map(|code| code.to_lowercase().replace('_', "-"));
        let spelt = category.as_deref().map(Publishing::category_named).transpose();
        *category = spelt.map_err(|error| error.in_field("category"))?.map(Into::into);
        Ok(())
    }

    fn reset(&mut self, field: &str) {
        match (field, &mut self.content) {
            ("runs", _) => self.times.runs = Recurrence::default(),
            ("until", _) => self.times.until = None,
            ("relay_allow_private", Some(Content::Relay(relay))) => relay.allow_private = false,
            ("playlist", Some(Content::Playlist(_)))
            | ("track", Some(Content::Track(_)))
            | ("relay_urls", Some(Content::Relay(_)))
            | ("repeat_of", Some(Content::RepeatOf(_))) => self.content = None,
            _ => reset_field(self, field),
        }
    }
}
