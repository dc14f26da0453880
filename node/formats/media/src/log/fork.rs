//! Queries for joining two logs that have had different origins, as after a partition.

use super::MountLog;
use crate::{Container, Frame, FrameKind, Position, ogg_splice::ends_other_stream};

impl MountLog {
    /// Whether the log has a frame at this position.
    #[must_use]
    pub fn contains(&self, position: Position) -> bool {
        self.frames.range(position..).next().is_some_and(|frame| frame.position == position)
    }

    /// The play time of the frames after a position, in microseconds.
    #[must_use]
    pub fn audio_us_after(&self, position: Position) -> i64 {
        let after = self.frames.iter().rev().take_while(|frame| frame.position > position);
        after.map(|frame| i64::from(frame.duration_us)).sum()
    }

    /// Whether this frame ends an Ogg chain that this log never contained, because another origin wrote the chain
    /// during a network partition. Listeners must not receive the frame, because ffmpeg stops at a page of an unknown
    /// stream.
    #[must_use]
    pub fn ends_foreign_chain(&self, frame: &Frame) -> bool {
        frame.kind == FrameKind::Continue
            && frame.duration_us == 0
            && self.container(frame.position.epoch) == Some(Container::Ogg)
            && ends_other_stream(&frame.data, || Some(self.header_for(frame.position)?.data))
    }

    /// Whether an epoch that `node` wrote is followed by one that does not need its last frame. Other logs may then lack
    /// the end of that epoch for good.
    #[must_use]
    pub fn has_fork_after(&self, node: u64) -> bool {
        self.epochs.iter().filter(|known| known.has_frames()).any(|known| {
            let before = self.frames.range(..Position { epoch: known.start.epoch, seq: 0 }).next_back();
            let last = before.map(|frame| frame.position).filter(|last| known.start.continues != Some(*last));
            last.and_then(|last| self.epoch_start(last.epoch)).is_some_and(|start| start.source.node == Some(node))
        })
    }

    /// The frame at which this log entered its newest epoch, if that is a merge epoch. Such an epoch has no fixed
    /// predecessor, so any log that ends before this frame can continue with it. An earlier merge epoch does not count,
    /// because it may have ended before its Ogg chain began.
    #[must_use]
    pub fn merge_point(&self) -> Option<Position> {
        let start = Position { epoch: self.newest_epoch().filter(|start| start.continues.is_none())?.epoch, seq: 0 };
        self.frames.range(start..).next().map(|first| first.position).filter(|_| self.oldest() <= Some(start))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        EpochSource, EpochStart,
        log::tests::{at, second},
        ogg::{Page, PageFields},
    };

    fn play(log: &mut MountLog, epoch: u64, continues: Option<Position>, seconds: u64) {
        log.begin_epoch(EpochStart::new(epoch, "audio/aac", continues)).unwrap();
        (0..seconds).for_each(|seq| log.append(second(at(epoch, seq), &[0; 700])).unwrap());
    }

    #[test]
    fn merge_epoch_follows_either_side_without_a_gap() {
        let mut log = MountLog::default();
        play(&mut log, 1, None, 50);
        assert_eq!(log.merge_point(), None, "its first frame has left the log");
        let other_side = Position { epoch: 2, seq: 20 };
        play(&mut log, 3, None, 2);
        assert_eq!(log.merge_point(), Some(Position { epoch: 3, seq: 0 }));
        play(&mut log, 4, Some(Position { epoch: 3, seq: 1 }), 1);
        assert_eq!(log.merge_point(), None, "another epoch has followed");
        assert!(!log.contains(other_side));
        assert_eq!(log.audio_us_after(other_side), 3_000_000);
    }

    #[test]
    fn origin_knows_when_other_logs_may_lack_its_last_frames() {
        for (continues, has_fork) in [(Some(4), false), (Some(2), true), (None, true)] {
            let mut log = MountLog::default();
            let source = EpochSource { node: Some(7), ..EpochSource::default() };
            log.begin_epoch(log.next_epoch(1, "audio/aac", source, false)).unwrap();
            play(&mut log, 1, None, 5);
            play(&mut log, 3, continues.map(|seq| Position { epoch: 1, seq }), 1);
            assert_eq!([7, 8].map(|node| log.has_fork_after(node)), [has_fork, false]);
        }
    }

    #[test]
    fn last_page_of_the_other_sides_chain_is_foreign() {
        let mut log = MountLog::default();
        log.begin_epoch(EpochStart::new(1, "audio/ogg", None)).unwrap();
        let frame = |seq, kind, data| Frame { position: Position { epoch: 1, seq }, kind, duration_us: 0, data };
        log.append(frame(0, FrameKind::Header, Page::of(0, 7, 0, &[b"OpusHead"]).data)).unwrap();
        let last_page = |serial| {
            let page = Page::of(0, serial, 1, &[]);
            frame(1, FrameKind::Continue, page.with(PageFields { eos: true, ..page.marks }))
        };
        assert_eq!([7, 8].map(|serial| log.ends_foreign_chain(&last_page(serial))), [false, true]);
    }

    #[test]
    fn burst_of_silence_is_not_longer_than_one_of_sound() {
        let mut log = MountLog::default();
        play(&mut log, 1, None, 40);
        assert_eq!(log.burst_us(log.newest().unwrap(), 5_000_000, 65_536), 5_000_000);
    }
}
