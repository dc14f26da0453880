//! Translates podcasts into shows without times, and their episodes into uploaded ones.

use autoradio_azuracast::{Database, Episode, Podcast, Station};
use autoradio_machine::{
    library,
    show::{Publishing, Show},
};
use autoradio_proto::admin::{EpisodeEdit, ShowSettings};
use data_encoding::HEXLOWER;
use serde_json::Value;
use sha1::{Digest, Sha1};

use super::{Planner, people::SHOW_NAME_BYTES_MAX, text};
use crate::import::azuracast::{
    item::{Fields, Id, Item, Kind, fields_of},
    notes::Notes,
};

/// The namespace of `podcast:guid`, from the Podcast Index's specification.
const GUID_NAMESPACE: u128 = 0xead4c236_bf58_58c6_a2c6_a6b28d128cb6;
const EPISODE_TITLE_BYTES_MAX: usize = 250;

/// A podcast belongs to a storage location. If stations share that, the first one gets it.
pub(in super::super) fn of_station<'a>(
    database: &'a Database,
    station: &'a Station,
) -> impl Iterator<Item = &'a Podcast> {
    let owner = database.stations.iter().find(|it| it.podcasts_location == station.podcasts_location);
    let is_owner = owner.is_some_and(|owner| owner.id == station.id);
    database.podcasts.iter().filter(move |podcast| is_owner && podcast.location == station.podcasts_location)
}

/// A UUID of version 5.
fn guid(name: &str) -> String {
    let hash = Sha1::digest([&GUID_NAMESPACE.to_be_bytes(), name.as_bytes()].concat());
    let mut bytes = hash[..16].to_vec();
    bytes[6] = (bytes[6] & 0x0f) | 0x50;
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    [0..4, 4..6, 6..8, 8..10, 10..16].map(|part| HEXLOWER.encode(&bytes[part])).join("-")
}

impl Planner<'_> {
    pub(super) fn add_podcasts(&mut self) {
        for podcast in of_station(self.context.database, self.station) {
            let part = format!("podcast {}", podcast.title);
            let mut settings = self.podcast_settings(podcast, &part);
            let key = self.key(Kind::Show, format!("{} podcast {}", self.main, podcast.id));
            // The guid finds a show that was renamed here, so that it still gets new episodes.
            let mut shows = self.context.cluster.of_kind(Kind::Show).filter(|(id, _)| id.mount == self.main);
            let renamed = shows.find(|(_, it)| {
                settings.guid.is_some() && it.get("guid").and_then(Value::as_str) == settings.guid.as_deref()
            });
            let name = text::clip(&text::one_line(&podcast.title), SHOW_NAME_BYTES_MAX).to_owned();
            let id = match renamed.filter(|_| self.context.record.get(&key).is_some()) {
                Some((id, _)) => id.clone(),
                None => self.claim_name(&key, Id::of_mount(Kind::Show, &self.main, name)),
            };
            settings.name = Some(id.name.clone());
            let mut fields = fields_of(&settings);
            let cover = self.context.covers.get(&podcast.id).map_or(Value::Null, |name| format!("file:{name}").into());
            fields.insert("cover".into(), cover);
            self.plan.items.push(Item::new(key, id.clone(), fields));
            self.add_podcast_aliases(&podcast.id, &id);
            self.plan.podcast_shows.insert(podcast.id.clone(), id);
        }
    }

    fn podcast_settings(&mut self, podcast: &Podcast, part: &str) -> ShowSettings {
        let base = self.context.database.base_url.trim_end_matches('/');
        let host = base.split_once("//").map_or(base, |(_, host)| host);
        let category = |text: &String| text.rsplit('|').find_map(|name| Publishing::category_named(name).ok());
        for (applies, text) in [
            (
                host.is_empty(),
                "The backup lacks AzuraCast's address, from which the feed's podcast:guid is computed. Copy \
                it from the old feed with radioctl show edit MOUNT SHOW --guid UUID.",
            ),
            (!podcast.is_enabled, "It is disabled in AzuraCast, so it has no feed, and its episodes are withdrawn."),
            (
                podcast.follows_playlist,
                "New tracks of its playlist do not become episodes. Add them with radioctl episode add.",
            ),
            (podcast.categories.len() > 1, "A feed here has one category, so it keeps the first."),
            (!podcast.link.is_empty(), "The feed links to the public page instead of the podcast's own website."),
            (
                !podcast.explicit && podcast.episodes.iter().any(|it| it.explicit),
                "The whole feed is marked as explicit, because some of its episodes are.",
            ),
            (
                podcast
                    .episodes
                    .iter()
                    .map(|it| &it.description)
                    .chain([&podcast.description])
                    .any(|it| it.contains("</")),
                "Its descriptions become plain text. Links keep their addresses.",
            ),
        ] {
            if applies {
                self.note(part, text);
            }
        }
        let given = |text: &str| Some(text::one_line(text)).filter(|text| !text.is_empty());
        // AzuraCast hashes the two slashes too, which the specification omits.
        let feed = format!("//{host}/public/{}/podcast/{}/feed", self.station.id, podcast.id);
        ShowSettings {
            description: self.fitted(part, &text::plain(&podcast.description), Show::DESCRIPTION_BYTES_MAX),
            podcast: Some(podcast.is_enabled),
            listen_again: Some(true),
            author: given(&podcast.author),
            email: given(&podcast.email),
            language: given(&podcast.language.replace('_', "-").to_lowercase()),
            category: podcast.categories.iter().find_map(category).map(String::from),
            explicit: Some(podcast.explicit || podcast.episodes.iter().any(|it| it.explicit)),
            guid: (!host.is_empty()).then(|| guid(&feed)),
            ..ShowSettings::default()
        }
    }
}

/// The fields of an [`EpisodeEdit`].
pub(in super::super) fn episode_fields(podcast: &Podcast, episode: &Episode, label: &str, notes: &mut Notes) -> Fields {
    let texts = [
        (text::one_line(&episode.title), EPISODE_TITLE_BYTES_MAX),
        (text::plain(&episode.description), Show::DESCRIPTION_BYTES_MAX),
    ];
    let [title, description] = texts.map(|(text, bytes_max)| {
        if text.len() > bytes_max {
            notes.about(label, format!("The text is cut off after {bytes_max} bytes. Shorten it in the console."));
        }
        Some(text::clip(&text, bytes_max).to_owned())
    });
    let [season, number] = [episode.season, episode.number].map(|number| {
        let valid = number.filter(|number| library::Episode::NUMBERS.contains(number));
        if valid != number {
            let max = library::Episode::NUMBERS.end();
            notes.about(label, format!("A season or a number above {max} is left out. Set another in the console."));
        }
        valid
    });
    fields_of(&EpisodeEdit {
        title,
        description,
        withdrawn: Some(!podcast.is_enabled),
        publish_ms: Some(episode.publish_s.saturating_mul(1_000)),
        season,
        number,
        ..EpisodeEdit::default()
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn guid_is_a_uuid_of_version_5() {
        // From Python's `uuid.uuid5`.
        assert_eq!(super::guid("//radio.example.org/public/1/podcast/p/feed"), "5959a5e8-f60c-51ae-8083-9e6e522f4320");
    }
}
