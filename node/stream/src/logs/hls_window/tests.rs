use autoradio_media::{EpochStart, Frame, FrameKind, LogLimits, hls::Segmenter};

use super::*;

/// MP3 frames of 24 ms.
const FRAMES_PER_S: u64 = 42;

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
    fn play(&mut self, epoch: u64, (number, discontinuity): (u64, u64), skipped: u64, seconds: u64) {
        let (content_type, empty) = ("audio/mpeg", MountLog::new(LogLimits::default()));
        let mut segmenter = Segmenter::new(&empty, content_type, number * SEGMENT_S, false);
        self.log.begin_epoch(EpochStart { epoch, content_type: content_type.into(), continues: None }).unwrap();
        let data = Bytes::from([&[0xff, 0xfb, 0x94, 0x44][..], &[epoch as u8; 380]].concat());
        for index in 0..skipped + seconds * FRAMES_PER_S {
            let position = Position { epoch, seq: index.saturating_sub(skipped) };
            let frame = Frame { position, kind: FrameKind::Join, duration_us: 24_000, data: data.clone() };
            let marks = segmenter.push(std::slice::from_ref(&frame));
            if index < skipped {
                continue;
            }
            self.log.append(frame).unwrap();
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
    assert!((LISTED_MAX as u64 + 2) * SEGMENT_S * 1_000_000 <= LogLimits::default().duration_us_max);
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
        assert_eq!(node.cache.segment(103, Some(old.checksum)), Some(old), "{other:?}");
        assert_eq!(node.cache.segment(103, Some(!old.checksum)), None);
        node.play(3, (other.0 + 2, other.1), 2 * FRAMES_PER_S, 30);
        assert_eq!(node.listed(), [3, 4, 5, 6].map(|n| other.0 + n), "{other:?}");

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
fn playlist_starts_again_if_the_other_side_is_far_behind() {
    let mut node = Node::new();
    node.play(1, (100, 0), 0, 70);
    node.play(2, (50, 0), FRAMES_PER_S, 19);
    assert_eq!(node.listed(), [51, 52]);
}
