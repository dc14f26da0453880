//! Chooses the media playlists to try from a multivariant playlist.

use std::cmp::Reverse;

use url::Url;

use super::{super::playlist::join, attributes::attribute};

/// The maximum number of variants, and separately of audio renditions, that are considered.
const ENTRIES_MAX: usize = 256;

/// Returns the URLs to try, the best first. Renditions in other languages than the best one are left out, so that a
/// failure never switches the language.
pub(in super::super) fn variants(text: &str, base: &Url) -> Vec<Url> {
    let lines = text.lines().map(str::trim);
    let renditions = lines.clone().filter_map(|line| line.strip_prefix("#EXT-X-MEDIA:"));
    let renditions: Vec<_> = renditions.filter(|it| attribute(it, "TYPE") == Some("AUDIO")).take(ENTRIES_MAX).collect();
    let (mut variants, mut pending) = (Vec::new(), None);
    for line in lines {
        if let Some(attributes) = line.strip_prefix("#EXT-X-STREAM-INF") {
            pending = Some(attributes.trim_start_matches(':'));
        } else if !line.is_empty() && !line.starts_with('#') && variants.len() < ENTRIES_MAX {
            variants.extend(pending.take().map(|attributes| (attributes, line)));
        }
    }
    variants.sort_by_cached_key(|(attributes, _)| rank(attributes));
    let variants: Vec<_> =
        variants.into_iter().map(|(attributes, uri)| (attribute(attributes, "AUDIO"), uri)).collect();
    let mut renditions: Vec<_> = renditions.into_iter().map(Rendition::parse).collect();
    renditions.sort_by_key(|it| (!it.is_default, !it.is_automatic));

    let best_of = |group| renditions.iter().find(|it| it.group == group);
    let unused = renditions.iter().filter(|it| variants.iter().all(|(group, _)| *group != it.group));
    let mut choices: Vec<_> =
        unused.filter_map(|it| best_of(it.group).copied()).filter(|it| it.uri.is_some()).collect();
    choices.extend(variants.iter().map(|&(group, uri)| {
        let rendition = group.and_then(|_| best_of(group)).copied().unwrap_or_default();
        // A rendition without a URI is part of the variant's own segments.
        Rendition { uri: rendition.uri.or(Some(uri)), ..rendition }
    }));
    choices.sort_by_key(|choice| !choice.is_default);
    let language = choices.first().and_then(|choice| choice.language);
    choices.retain(|choice| choice.language.zip(language).is_none_or(|(its, best)| its.eq_ignore_ascii_case(best)));
    let mut urls = Vec::new();
    for url in choices.iter().filter_map(|choice| join(base, choice.uri?)) {
        if !urls.contains(&url) {
            urls.push(url);
        }
    }
    urls
}

/// An `#EXT-X-MEDIA` tag of type `AUDIO`. The default stands for a variant that has no such tag.
#[derive(Clone, Copy, Default)]
struct Rendition<'a> {
    group: Option<&'a str>,
    uri: Option<&'a str>,
    language: Option<&'a str>,
    is_default: bool,
    is_automatic: bool,
}

impl<'a> Rendition<'a> {
    fn parse(attributes: &'a str) -> Self {
        let value = |name| attribute(attributes, name);
        let is_yes = |name| value(name).is_some_and(|it| it.eq_ignore_ascii_case("YES"));
        let (is_default, is_automatic) = (is_yes("DEFAULT"), is_yes("AUTOSELECT"));
        Self { group: value("GROUP-ID"), uri: value("URI"), language: value("LANGUAGE"), is_default, is_automatic }
    }
}

/// Orders variants: the most widely playable codec first, then audio-only before video, then by descending bandwidth.
fn rank(attributes: &str) -> (u8, bool, Reverse<u64>) {
    let codecs = attribute(attributes, "CODECS").unwrap_or_default().to_ascii_lowercase();
    let has = |prefixes: &[&str]| codecs.split(',').any(|it| prefixes.iter().any(|start| it.trim().starts_with(start)));
    let codec = if codecs.is_empty() || (has(&["mp4a.40", "mp4a.6", "mp3"]) && !has(&["mp4a.40.42"])) {
        0
    } else if has(&["opus", "flac"]) {
        1
    } else {
        2
    };
    let has_video = attribute(attributes, "RESOLUTION").is_some() || has(&["avc", "hvc", "hev", "av01", "vp09"]);
    (codec, has_video, Reverse(attribute(attributes, "BANDWIDTH").and_then(|it| it.parse().ok()).unwrap_or(0)))
}
