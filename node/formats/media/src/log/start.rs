//! The description of an epoch: its source, and the frame that it follows.

use autoradio_text::Title;
use serde::{Deserialize, Serialize};

use super::MountLog;
use crate::Position;

/// The parameters with which an epoch begins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpochStart {
    /// The epoch's fencing number.
    pub epoch: u64,
    /// The source's MIME type.
    pub content_type: String,
    /// The frame that a log needs before this epoch. `None` if the origin had no frames. Also `None` for a *merge
    /// epoch*, which reunites logs that diverged during a network partition and may follow any frame.
    pub continues: Option<Position>,
    /// In a merge epoch, the last frame that the origin's own log had.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub merged_after: Option<Position>,
    /// The source that writes the epoch.
    #[serde(default, skip_serializing_if = "EpochSource::is_unknown")]
    pub source: EpochSource,
    /// In a fallback's epoch, the title of the source that the fallback replaces. Any node can therefore restore it
    /// when that source returns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interrupted: Option<SourceTitle>,
}

/// The kind of source that supplies an epoch's audio.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum EpochKind {
    /// An encoder or a DJ.
    Source,
    /// Another station's stream.
    Relay,
    /// Another mount, transcoded.
    Transcoder,
    /// One of the mount's fallbacks.
    Fallback,
    /// Silence, or a video mount's fallback, that a node has inserted into its own copy of the log at the end of a fork.
    Silence,
    /// The mount's playlists.
    Playout,
    /// 1.1.0 inherited the epoch without a kind, or it has a kind of a later release.
    #[default]
    #[serde(other)]
    Unknown,
}

/// The source of an epoch, as its claim described it when the epoch began.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EpochSource {
    /// The kind of source.
    pub kind: EpochKind,
    /// The origin. `None` in an epoch that 1.1.0 inherited without it, which tells at most that it is a fallback's.
    pub node: Option<u64>,
    /// The source's priority.
    pub priority: i32,
    /// When the DJ's weekly slot began, in milliseconds since 1970. It orders sources of equal priority.
    pub slot_start_ms: Option<u64>,
    /// The DJ's login name; empty for other sources.
    pub dj: String,
    /// The source's `User-Agent`, or the name of the fallback or of the transcoder's input mount.
    pub agent: String,
    /// Identifies the encoder across reconnections.
    pub encoder: u64,
    /// Whether the source resumes where the log ends, and so resends the frames that only a former origin had.
    pub resends: bool,
}

/// The title of an encoder that is off air.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceTitle {
    /// As in [`EpochSource::encoder`].
    pub encoder: u64,
    /// The encoder's last title.
    pub title: Title,
}

impl EpochStart {
    /// An epoch of an unknown source.
    #[must_use]
    pub fn new(epoch: u64, content_type: impl Into<String>, continues: Option<Position>) -> Self {
        Self { epoch, content_type: content_type.into(), continues, ..Self::default() }
    }

    /// The frame that the origin played before this epoch, also in a merge epoch.
    #[must_use]
    pub fn predecessor(&self) -> Option<Position> {
        self.continues.or(self.merged_after)
    }
}

impl EpochSource {
    /// The source of an epoch that 1.1.0 inherited without details, and has handed over or passed on.
    #[must_use]
    pub fn undescribed(is_fallback: bool) -> Self {
        Self { kind: if is_fallback { EpochKind::Fallback } else { EpochKind::Unknown }, ..Self::default() }
    }

    /// Whether the audio only stands in for a source.
    #[must_use]
    pub fn is_fallback(&self) -> bool {
        matches!(self.kind, EpochKind::Fallback | EpochKind::Silence | EpochKind::Playout)
    }

    fn is_unknown(&self) -> bool {
        *self == Self::default()
    }
}

impl MountLog {
    /// The epoch of the newest frame.
    #[must_use]
    pub fn newest_epoch(&self) -> Option<&EpochStart> {
        self.epoch_start(self.newest?.epoch)
    }

    /// Whether the newest frame is a fallback's.
    #[must_use]
    pub fn ends_with_fallback(&self) -> bool {
        self.newest_epoch().is_some_and(|start| start.source.is_fallback())
    }

    /// Describes an epoch in which `source` continues this log.
    #[must_use]
    pub fn next_epoch(&self, epoch: u64, content_type: &str, source: EpochSource, is_merge: bool) -> EpochStart {
        EpochStart {
            merged_after: self.newest.filter(|_| is_merge),
            interrupted: self.last_source_title().filter(|_| source.is_fallback()),
            source,
            ..EpochStart::new(epoch, content_type, self.newest.filter(|_| !is_merge))
        }
    }

    /// The title that must precede the audio of `source`, unless the source sends one. `None` if the log's title is
    /// already right. A title ends with its source, and an encoder that returns after a fallback gets its own back.
    #[must_use]
    pub fn opening_title(&self, source: &EpochSource) -> Option<Title> {
        let before = &self.newest_epoch()?.source;
        let is_same = match before.node {
            Some(_) => before.encoder == source.encoder,
            None => !before.is_fallback() && !source.is_fallback(),
        };
        let own = self.last_source_title().filter(|last| last.encoder == source.encoder).map(|last| last.title);
        own.or_else(|| self.title.as_ref().map(|_| Title::default())).filter(|_| !is_same)
    }

    /// The title of the newest source that is not a fallback.
    fn last_source_title(&self) -> Option<SourceTitle> {
        let EpochStart { source, interrupted, .. } = self.newest_epoch()?;
        if source.is_fallback() {
            return interrupted.clone();
        }
        Some(SourceTitle { encoder: source.encoder, title: self.title()? })
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::{Frame, FrameKind, LogLimits};

    fn source(kind: EpochKind, encoder: u64) -> EpochSource {
        EpochSource { kind, node: Some(1), encoder, ..EpochSource::default() }
    }

    /// Plays a minute in a new epoch, which evicts all earlier ones. Returns the title that listeners then have.
    fn play(log: &mut MountLog, source: EpochSource, title: Option<&str>) -> Option<String> {
        let epoch = log.newest().unwrap_or_default().epoch + 1;
        let title = title.map(Title::from).or(log.opening_title(&source));
        log.begin_epoch(log.next_epoch(epoch, "audio/aac", source, false)).unwrap();
        let title = title.map(|title| (FrameKind::Title, 0, Bytes::from(title.encoded().to_owned())));
        let audio = std::iter::repeat_n((FrameKind::Join, 1_000_000, Bytes::new()), 60);
        for (seq, (kind, duration_us, data)) in (0..).zip(title.into_iter().chain(audio)) {
            log.append(Frame { position: Position { epoch, seq }, kind, duration_us, data }).unwrap();
        }
        log.title().map(|title| title.text().to_owned())
    }

    #[test]
    fn encoder_keeps_its_own_title_and_inherits_none() {
        let mut log = MountLog::new(LogLimits::default());
        let [ann, bob] = [1, 2].map(|encoder| source(EpochKind::Source, encoder));
        let [file, silence] = [3, 4].map(|encoder| source(EpochKind::Fallback, encoder));
        for (step, (source, sent, expected)) in [
            (&bob, None, None),
            (&file, Some("File"), Some("File")),
            (&ann, None, Some("")),
            (&ann, Some("Own"), Some("Own")),
            (&ann, None, Some("Own")),
            (&file, Some("File"), Some("File")),
            (&silence, None, Some("")),
            (&ann, None, Some("Own")),
            (&file, Some("File"), Some("File")),
            (&bob, None, Some("")),
            (&bob, Some("Other"), Some("Other")),
            (&ann, None, Some("")),
        ]
        .into_iter()
        .enumerate()
        {
            assert_eq!(play(&mut log, source.clone(), sent).as_deref(), expected, "step {step}");
            assert_eq!(log.ends_with_fallback(), source.is_fallback());
        }
    }

    #[test]
    fn title_of_an_earlier_release_is_kept_unless_it_is_a_fallbacks() {
        for (is_fallback, expected) in [(false, "Old"), (true, "")] {
            let mut log = MountLog::new(LogLimits::default());
            play(&mut log, EpochSource::undescribed(is_fallback), Some("Old"));
            assert_eq!(play(&mut log, source(EpochKind::Source, 1), None).as_deref(), Some(expected));
        }
    }

    #[test]
    fn merge_epoch_needs_no_frame_but_knows_its_predecessor() {
        let mut log = MountLog::new(LogLimits::default());
        play(&mut log, source(EpochKind::Source, 1), None);
        let merge = log.next_epoch(2, "audio/aac", source(EpochKind::Source, 1), true);
        assert_eq!((merge.continues, merge.predecessor()), (None, log.newest()));
    }

    #[test]
    fn earlier_releases_and_this_one_read_each_others_epochs() {
        #[derive(Debug, PartialEq, Serialize, Deserialize)]
        struct Earlier {
            epoch: u64,
            content_type: String,
            continues: Option<Position>,
        }
        let (earlier, plain) = (
            Earlier { epoch: 7, content_type: "audio/aac".into(), continues: None },
            EpochStart::new(7, "audio/aac", None),
        );
        assert_eq!(rmp_serde::to_vec_named(&plain).unwrap(), rmp_serde::to_vec_named(&earlier).unwrap());
        assert_eq!(rmp_serde::from_slice::<EpochStart>(&rmp_serde::to_vec_named(&earlier).unwrap()).unwrap(), plain);
        let merge =
            EpochStart { merged_after: Some(Position::default()), source: source(EpochKind::Relay, 1), ..plain };
        let saved = rmp_serde::to_vec_named(&merge).unwrap();
        assert_eq!(rmp_serde::from_slice::<Earlier>(&saved).unwrap(), earlier);
        assert_eq!(rmp_serde::from_slice::<EpochStart>(&saved).unwrap(), merge);
    }
}
