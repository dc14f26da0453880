//! The texts of the public page and the player, and the choice of the listener's language.
//!
//! Each language is one file in `web/languages`. `{name}` in a text is a placeholder.

use std::{collections::BTreeMap, fmt::Display, sync::LazyLock};

use autoradio_icy::head::RequestHead;
use serde::Deserialize;

/// The languages by their ISO 639 code. The first is the default.
const FILES: [(&str, &str); 6] = [
    ("en", include_str!("../../web/languages/en.json")),
    ("de", include_str!("../../web/languages/de.json")),
    ("fr", include_str!("../../web/languages/fr.json")),
    ("es", include_str!("../../web/languages/es.json")),
    ("it", include_str!("../../web/languages/it.json")),
    ("pt", include_str!("../../web/languages/pt.json")),
];

static TRANSLATIONS: LazyLock<[Translation; FILES.len()]> =
    LazyLock::new(|| FILES.map(|(_, json)| serde_json::from_str(json).expect("a test parses every language file")));

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Translation {
    machine_translated: bool,
    page: Words,
    player: BTreeMap<String, String>,
}

/// The texts of the public page.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Words {
    pub(crate) all_streams: String,
    pub(crate) missing: String,
    pub(crate) credit: String,
    pub(crate) staff_login: String,
    pub(crate) machine_translation: String,
    pub(crate) listen_live: String,
    pub(crate) recent: String,
    pub(crate) recent_empty: String,
    pub(crate) empty_heading: String,
    pub(crate) empty_text: String,
    pub(crate) empty_question: String,
    pub(crate) empty_login: String,
    pub(crate) listening: String,
    pub(crate) watching: String,
    pub(crate) website: String,
    pub(crate) now_playing: String,
    pub(crate) off_air_hint: String,
    pub(crate) live: String,
    pub(crate) live_with: String,
    pub(crate) on_air: String,
    pub(crate) off_air: String,
    pub(crate) technical: String,
    pub(crate) listen_in_app: String,
    pub(crate) watch_in_app: String,
    pub(crate) app_hint: String,
    pub(crate) link_for: String,
    pub(crate) use_in_player: String,
    pub(crate) video: String,
    pub(crate) embed: String,
    pub(crate) embed_hint: String,
    pub(crate) embed_schedule: String,
    pub(crate) copy: String,
    pub(crate) copy_address: String,
    pub(crate) copy_embed: String,
    pub(crate) copy_schedule_embed: String,
    pub(crate) copied: String,
    pub(crate) copy_by_hand: String,
    pub(crate) unreachable: String,
    pub(crate) search: String,
    pub(crate) search_streams: String,
    pub(crate) search_hint: String,
    pub(crate) matches_none: String,
    pub(crate) matches_one: String,
    pub(crate) matches_many: String,
    pub(crate) pages_of_streams: String,
    pub(crate) previous_page: String,
    pub(crate) next_page: String,
    pub(crate) page_of: String,
    pub(crate) schedule: String,
    pub(crate) schedule_of: String,
    pub(crate) schedule_empty: String,
    pub(crate) time_zone: String,
    pub(crate) calendar: String,
    pub(crate) show_now: String,
    pub(crate) show_next: String,
    pub(crate) listen_again: String,
    pub(crate) all_shows: String,
    pub(crate) podcast_feed: String,
    pub(crate) episodes_empty: String,
    pub(crate) pages_of_episodes: String,
    pub(crate) listen: String,
    pub(crate) minutes: String,
    pub(crate) chapters: String,
    pub(crate) close: String,
    pub(crate) episode_failed: String,
    pub(crate) request_heading: String,
    pub(crate) request_search: String,
    pub(crate) request_search_hint: String,
    pub(crate) request_matches: String,
    pub(crate) request_none: String,
    pub(crate) pages_of_songs: String,
    pub(crate) request_button: String,
    pub(crate) requested: String,
    pub(crate) request_accepted: String,
    pub(crate) request_closed: String,
    pub(crate) request_unknown: String,
    pub(crate) request_duplicate: String,
    pub(crate) request_playing: String,
    pub(crate) request_recent: String,
    pub(crate) request_too_soon: String,
    pub(crate) request_too_many: String,
    pub(crate) request_full: String,
    pub(crate) request_denied: String,
    pub(crate) request_failed: String,
    /// From Monday to Sunday.
    pub(crate) weekdays: [String; 7],
}

/// One of the languages in [`FILES`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Language(usize);

impl Language {
    /// The language in the parameter `lang`, or else the one that the browser prefers.
    pub(crate) fn of(head: &RequestHead) -> Self {
        let requested = head.parameter("lang").and_then(Self::named);
        requested.or_else(|| Self::preferred(head.header("accept-language")?)).unwrap_or_default()
    }

    /// The language of a tag such as `pt-BR`.
    pub(crate) fn named(tag: &str) -> Option<Self> {
        let code = tag.trim().split('-').next()?;
        FILES.iter().position(|(known, _)| known.eq_ignore_ascii_case(code)).map(Self)
    }

    /// The language with the greatest weight in an `Accept-Language` header. Of equal ones, the first wins.
    fn preferred(header: &str) -> Option<Self> {
        let weighted = header.split(',').filter_map(|item| {
            let (tag, weight) = item.split_once(';').unwrap_or((item, "q=1"));
            let weight: f32 = weight.trim().trim_start_matches(['q', 'Q', '=']).parse().ok()?;
            (weight > 0.0).then_some((Self::named(tag)?, weight))
        });
        weighted.reduce(|best, other| if other.1 > best.1 { other } else { best }).map(|(language, _)| language)
    }

    pub(crate) fn code(self) -> &'static str {
        FILES[self.0].0
    }

    pub(crate) fn words(self) -> &'static Words {
        &TRANSLATIONS[self.0].page
    }

    pub(crate) fn is_machine_translated(self) -> bool {
        TRANSLATIONS[self.0].machine_translated
    }
}

/// The player's texts as a JSON object, by language.
pub(crate) fn player_words() -> serde_json::Value {
    let words = |it: &Translation| it.player.clone().into_iter().collect::<serde_json::Value>();
    FILES.iter().zip(TRANSLATIONS.iter()).map(|((code, _), translation)| (*code, words(translation))).collect()
}

/// Replaces the placeholders in a text. Braces in the values stay as they are.
pub(crate) fn fill(text: &str, values: &[(&str, &dyn Display)]) -> String {
    let mut parts = text.split('{');
    let start = parts.next().unwrap_or_default().to_owned();
    parts.fold(start, |filled, part| {
        let (name, rest) = part.split_once('}').unwrap_or(("", part));
        let value = values.iter().find(|(known, _)| *known == name).map(|(_, value)| value.to_string());
        filled + &value.unwrap_or_default() + rest
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::Value;

    use super::*;

    /// The placeholders of each text in a file.
    fn outline(json: &str) -> BTreeMap<String, BTreeSet<String>> {
        let (file, mut outline) = (serde_json::from_str::<Value>(json).unwrap(), BTreeMap::new());
        for section in ["page", "player"] {
            for (key, text) in file[section].as_object().unwrap() {
                assert_ne!(text, "", "{key}");
                let text = text.to_string();
                let names = text.split('{').skip(1).map(|part| part.split_once('}').unwrap().0.to_owned());
                outline.insert(format!("{section}.{key}"), names.collect());
            }
        }
        outline
    }

    #[test]
    fn all_files_have_the_same_texts_and_placeholders() {
        for (code, json) in FILES {
            assert_eq!(outline(json), outline(FILES[0].1), "{code}");
            assert_eq!(Language::named(code).unwrap().is_machine_translated(), code != "en");
        }
        let folder = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/web/languages")).unwrap();
        assert_eq!(folder.count(), FILES.len(), "add the new file to FILES");
    }

    #[test]
    fn browser_gets_its_best_known_language() {
        for (header, expected) in [
            ("de-CH,de;q=0.9,en;q=0.8", Some("de")),
            ("pl, PT-br;q=0.7, en;q=0.3", Some("pt")),
            ("en;q=0.2, fr ; q=0.9", Some("fr")),
            ("it,es", Some("it")),
            ("de;q=0, fr;q=NaN, es;q=x, *", None),
            ("", None),
        ] {
            assert_eq!(Language::preferred(header).map(Language::code), expected, "{header}");
        }
    }

    #[test]
    fn value_is_not_taken_for_a_placeholder() {
        assert_eq!(fill("{label} for {name}.", &[("label", &"{name}"), ("name", &7)]), "{name} for 7.");
    }
}
