//! Converts episodes and uploads to their messages.

use autoradio_episodes::kept_until_ms;
use autoradio_machine::library::{BroadcastKey, Chapter, Clip, Episode, EpisodeSource};
use autoradio_proto::admin::{ChapterInfo, EpisodeInfo, UploadInfo};
use autoradio_timetable::broadcast_at;

use super::target::Target;

fn regular_start(key: &BroadcastKey) -> String {
    key.regular_start.strftime("%Y-%m-%dT%H:%M").to_string()
}

pub(super) fn episode(target: Target<'_>, (key, episode): (BroadcastKey, &Episode)) -> EpisodeInfo {
    let (Target { scope, name, mount, show }, clip) = (target, episode.clip());
    let state = match episode.is_public(show, scope.now_ms) {
        true => "public",
        false if episode.is_withdrawn => "withdrawn",
        false if show.publishing.is_on() && episode.is_scheduled(scope.now_ms) => "scheduled",
        false if show.publishing.is_on() => "expired",
        false => "private",
    };
    let source = match episode.source {
        EpisodeSource::Broadcast => "broadcast",
        EpisodeSource::Fallback => "fallback",
        EpisodeSource::Replacement if !episode.is_uploaded() => "replacement",
        EpisodeSource::Replacement | EpisodeSource::Upload => "upload",
    };
    let kept_ms = episode.trim.as_ref().map_or(0..clip.length_ms(), |trim| trim.range_ms.clone());
    EpisodeInfo {
        id: key.episode_id(),
        mount: name.to_string(),
        show_id: show.id.to_string(),
        show_name: show.name.clone(),
        regular_start: regular_start(&key),
        start_ms: episode.aired_ms.start,
        end_ms: episode.aired_ms.end,
        title: episode.title_in(show, &key),
        description: episode.description.clone(),
        state: state.into(),
        source: source.into(),
        length_ms: clip.length_ms(),
        bytes: clip.track.bytes,
        content_type: episode.format.content_type().into(),
        version: clip.id.to_string(),
        untrimmed_length_ms: episode.untrimmed.length_ms(),
        trim_start_ms: kept_ms.start,
        trim_end_ms: kept_ms.end,
        expires_ms: Some(episode.expires_ms(show)).filter(|ms| *ms != u64::MAX).unwrap_or(0),
        guid: episode.guid_in(show.id, &key.episode_id()),
        season: episode.season,
        number: episode.number,
        has_cover: episode.cover.is_some(),
        kept_until_ms: kept_until_ms(&scope.catalog, (name, mount, show), (&key, episode), scope.now_ms),
        chapters: episode
            .chapters()
            .into_iter()
            .map(|Chapter { start_ms, title }| ChapterInfo { start_ms, title })
            .collect(),
    }
}

pub(super) fn upload(Target { scope, name, show, .. }: Target<'_>, (key, clip): (BroadcastKey, &Clip)) -> UploadInfo {
    let broadcast = broadcast_at(show, &scope.zone, key.regular_start).filter(|it| !it.is_cancelled());
    let period = broadcast.map_or(0..0, |it| it.period);
    UploadInfo {
        id: key.episode_id(),
        mount: name.to_string(),
        show_id: show.id.to_string(),
        show_name: show.name.clone(),
        regular_start: regular_start(&key),
        start_ms: period.start,
        end_ms: period.end,
        name: clip.track.path().into(),
        bytes: clip.track.bytes,
        length_ms: clip.length_ms(),
        added_ms: clip.track.added_ms,
    }
}
