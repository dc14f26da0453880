use autoradio_media::{
    EpochStart, Frame, FrameKind, LogLimits, Parser, Splicer,
    hls::{SegmentLength, Segmenter},
};

use super::*;

/// MP3 frames of 24 ms.
const FRAMES_PER_S: u64 = 42;
/// 40 s of silence.
const OPUS: &[u8] = include_bytes!("silence.opus");

/// A node's log and window, and every playlist that it has served.
struct Node {
    log: MountLog,
    cache: SegmentCache,
    playlists: Vec<Vec<Segment>>,
}

impl Node {
    fn new() -> Self {
        Self { log: MountLog::new(LogLimits::default()), cache: SegmentCache::default(), playlists: Vec::new() }
    }

    /// Plays an epoch whose origin has a timeline of its own. The first `skipped` frames are on the other side of a partition.
    fn play(&mut self, epoch: u64, timeline: (u64, u64), skipped: u64, seconds: u64) {
        self.play_after(None, epoch, timeline, skipped, seconds);
    }

    /// With `continues`, this node joins the epoch in its middle. Without, the epoch is a merge epoch.
    fn play_after(
        &mut self,
        continues: Option<Position>,
        epoch: u64,
        timeline: (u64, u64),
        skipped: u64,
        seconds: u64,
    ) {
        let (content_type, empty, (number, discontinuity)) = ("audio/mpeg", MountLog::default(), timeline);
        let mut segmenter = Segmenter::new(&empty, content_type, SegmentLength::Standard, number * SEGMENT_S, false);
        self.log.begin_epoch(EpochStart::new(epoch, content_type, continues)).unwrap();
        let data = Bytes::from([&[0xff, 0xfb, 0x94, 0x44][..], &[epoch as u8; 380]].concat());
        for index in 0..skipped + seconds * FRAMES_PER_S {
            let position = Position { epoch, seq: index.saturating_sub(if continues.is_some() { 0 } else { skipped }) };
            let frame = Frame { position, kind: FrameKind::Join, duration_us: 24_000, data: data.clone() };
            let marks = segmenter.push(std::slice::from_ref(&frame), index * 24);
            if index < skipped {
                continue;
            }
            self.log.append_after_gap(frame).unwrap();
            for mut mark in marks {
                mark.discontinuity = discontinuity;
                self.log.push_mark(mark);
                self.cache.follow(&self.log, Instant::now());
                self.cache.list(Instant::now(), false, |_, _| true);
                self.playlists.extend(Some(self.cache.listed.segments.clone()).filter(|listed| !listed.is_empty()));
            }
        }
    }

    fn listed(&self) -> Vec<u64> {
        self.cache.listed.segments.iter().map(|segment| segment.mark.number).collect()
    }
}

#[test]
fn log_is_long_enough_for_listed_pending_and_open_segments() {
    assert!((LISTED as u64 + 2) * SEGMENT_S * 1_000_000 <= LogLimits::default().duration_us_max);
}

#[test]
fn playlist_stays_valid_when_a_partition_heals() {
    // This node's open segment is 104. The next mark from the other side of the partition is 103 to 106.
    for other in (102..=105).flat_map(|number| [0, 3, 4, 9].map(|discontinuity| (number, discontinuity))) {
        let mut node = Node::new();
        node.play(1, (100, 3), 0, 29);
        let served = node.cache.listed.segments.clone();
        assert_eq!(node.listed(), [100, 101, 102, 103]);
        node.play(2, other, FRAMES_PER_S, 13);
        let old = served.last().unwrap();
        // The segment may be built again, with an end on the other side.
        let kept = node.cache.segment(103, Some(old.checksum)).map(|it| Segment { end: old.end, ..it.clone() });
        assert_eq!(kept.as_ref(), Some(old), "{other:?}");
        assert_eq!(node.cache.segment(103, Some(!old.checksum)), None);
        node.play(3, (other.0 + 2, other.1), 2 * FRAMES_PER_S, 30);
        assert!(node.listed().ends_with(&[3, 4, 5, 6].map(|n| other.0 + n)), "{other:?}");

        let mut checksums = BTreeMap::new();
        for segment in node.playlists.iter().flatten() {
            assert_eq!(
                *checksums.entry(segment.mark.number).or_insert(segment.checksum),
                segment.checksum,
                "{other:?}"
            );
        }
        for playlist in &node.playlists {
            assert!(playlist.windows(2).all(|pair| is_followed_by(&pair[0], &pair[1])));
            assert!(playlist::media("a", playlist).contains("#EXT-X-TARGETDURATION:6\n"), "{other:?}");
        }
        assert!(node.playlists.iter().map(|playlist| playlist[0].mark.number).is_sorted(), "{other:?}");
        assert!(node.playlists.iter().map(|playlist| playlist[playlist.len() - 1].mark.number).is_sorted());
    }
}

#[test]
fn playlist_goes_on_without_a_hole_if_both_sides_of_a_partition_have_played() {
    let continues = [None, Some(Position { epoch: 1, seq: 100 })];
    for (own_s, other_s) in (40..=43).flat_map(|own_s| (own_s - 2..=own_s + 2).map(move |other_s| (own_s, other_s))) {
        for continues in continues {
            let mut node = Node::new();
            node.play(1, (100, 0), 0, own_s);
            let before = node.playlists.len() - 1;
            node.play_after(continues, 2, (100, 0), other_s * FRAMES_PER_S, 67 - other_s);
            let case = format!("{own_s} s, {other_s} s, {continues:?}");
            assert_eq!(node.listed(), [105, 106, 107, 108, 109, 110], "{case}");
            for playlist in &node.playlists[before..] {
                assert_eq!(playlist.len(), LISTED, "{case}");
                assert!(playlist::media("a", playlist).contains("#EXT-X-TARGETDURATION:6\n"), "{case}");
            }
        }
    }
}

#[test]
fn playlist_starts_again_if_the_other_side_is_far_behind() {
    let mut node = Node::new();
    node.play(1, (100, 0), 0, 70);
    node.play(2, (50, 0), FRAMES_PER_S, 19);
    assert_eq!(node.listed(), [51, 52]);
}

/// Plays sources one after the other, each for some seconds, and returns every version of the playlist.
fn playlists_of(sources: &[(&str, usize)]) -> Vec<Arc<MediaPlaylist>> {
    let (mut node, mut playlists) = (Node::new(), Vec::new());
    for (epoch, &(content_type, seconds)) in (1..).zip(sources) {
        let stream = match content_type {
            "audio/mpeg" => [&[0xff, 0xfb, 0x94, 0x44][..], &[0x55; 380]].concat().repeat(seconds * 42),
            "audio/aac" => [0xff, 0xf1, 0x4c, 0x80, 0x01, 0x5f, 0xfc, 1, 2, 3].repeat(seconds * 47),
            _ => OPUS.to_vec(),
        };
        let mut splicer = Splicer::new(epoch, content_type, &node.log);
        let mut segmenter = Segmenter::new(&node.log, content_type, SegmentLength::Standard, 100 * SEGMENT_S, false);
        let continues = node.log.newest();
        node.log.begin_epoch(EpochStart::new(epoch, content_type, continues)).unwrap();
        for frame in Parser::new(content_type).push(&stream.into()).into_iter().flat_map(|cut| splicer.push(cut)) {
            let marks = segmenter.push(std::slice::from_ref(&frame), 0);
            node.log.append(frame).unwrap();
            for mark in marks {
                node.log.push_mark(mark);
                node.cache.follow(&node.log, Instant::now());
                node.cache.list(Instant::now(), false, |_, _| true);
                playlists.push(node.cache.listed.clone());
            }
        }
    }
    playlists
}

#[test]
fn playlist_keeps_three_target_durations_across_format_changes() {
    let (mp3, aac, opus) = (("audio/mpeg", 40), ("audio/aac", 40), ("audio/ogg", 40));
    let short = [("audio/aac", 1), ("audio/mpeg", 1)].repeat(4);
    for sources in [vec![mp3, aac], vec![mp3, opus], vec![opus, mp3], [&[mp3], &short[..], &[aac]].concat()] {
        let playlists = playlists_of(&sources);
        let (full, last) = (&playlists[LISTED..], playlists.last().unwrap());
        assert!(full.iter().all(|playlist| is_long_enough(&playlist.segments)), "{sources:?}");
        assert!(full.iter().any(|playlist| playlist.is_changing_codec), "{sources:?}");
        assert_eq!((last.segments.len(), last.is_changing_codec), (LISTED, false), "{sources:?}");
        assert_ne!(last.segments[0].tracks.codecs(), full[0].segments[0].tracks.codecs(), "{sources:?}");
    }
}

#[test]
fn segments_dropped_to_save_memory_are_not_built_again() {
    let mut node = Node::new();
    node.play(1, (100, 0), 0, 45);
    node.cache.shrink(0, 4);
    node.cache.follow(&node.log, Instant::now());
    assert!(node.cache.segments.keys().copied().eq(103..107), "{:?}", node.cache.segments.keys());
}
