//! Measures lost and repeated audio by matching a listener's bytes against the loop's chunks.

use std::{collections::BTreeMap, time::Duration};

use bytes::{Bytes, BytesMut};

use super::audio_loop::{AudioFormat, AudioLoop, MP3_FRAME, body, page_length};

/// Maximum buffered bytes that do not form a chunk yet. An Ogg page has at most 65,307 bytes.
const MAX_PENDING: usize = 256 * 1024;

/// One listener's totals, as durations of audio.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// The duration of the audio received, not counting repeats.
    pub heard: Duration,
    /// Audio that was skipped.
    pub lost: Duration,
    /// Audio received a second time.
    pub repeated: Duration,
    /// The number of received bytes that match no chunk of the demo's audio loop. The two Ogg header pages are not
    /// counted.
    pub foreign: u64,
}

/// Follows one listener's stream.
#[derive(Debug)]
pub struct Tally {
    sound: AudioLoop,
    indices_by_key: BTreeMap<Bytes, usize>,
    pending: BytesMut,
    expected: Option<usize>,
    counts: Counts,
}

impl Tally {
    /// Creates an empty tally for a listener of this audio loop.
    #[must_use]
    pub fn new(sound: AudioLoop) -> Self {
        let indices_by_key = (0..sound.len()).map(|index| (sound.key(index), index)).collect();
        Self { sound, indices_by_key, pending: BytesMut::new(), expected: None, counts: Counts::default() }
    }

    /// The counts so far.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Discards the partial chunk after a reconnect. The new stream starts near the live edge, and any gap or overlap
    /// is still counted.
    pub fn reconnected(&mut self) {
        self.pending.clear();
    }

    /// Processes the next bytes of the stream.
    pub fn receive(&mut self, bytes: &[u8]) {
        self.pending.extend_from_slice(bytes);
        while let Some(key) = self.next_chunk() {
            self.count_chunk(&key);
        }
        if self.pending.len() > MAX_PENDING {
            self.counts.foreign += u64::try_from(self.pending.len()).unwrap_or_default();
            self.pending.clear();
        }
    }

    /// Splits off the next chunk, skipping any other bytes before it.
    fn next_chunk(&mut self) -> Option<Bytes> {
        loop {
            let (start, length) = match self.sound.form {
                AudioFormat::Mp3 => (self.find(&[0xff, 0xfb])?, Some(MP3_FRAME)),
                AudioFormat::Opus => {
                    let start = self.find(b"OggS")?;
                    (start, page_length(self.pending.get(start..).unwrap_or_default()))
                }
            };
            let skipped = self.pending.split_to(start);
            self.counts.foreign += u64::try_from(skipped.len()).unwrap_or_default();
            let length = length.filter(|length| *length <= self.pending.len())?;
            if self.sound.form == AudioFormat::Opus {
                return Some(body(&self.pending.split_to(length).freeze()));
            }
            // Accept only a complete frame of the audio loop, because the MP3 sync word can appear anywhere.
            let known = self.pending.get(..length).is_some_and(|frame| self.indices_by_key.contains_key(frame));
            if known {
                return Some(self.pending.split_to(length).freeze());
            }
            drop(self.pending.split_to(1));
            self.counts.foreign += 1;
        }
    }

    fn find(&self, start: &[u8]) -> Option<usize> {
        self.pending.windows(start.len()).position(|window| window == start)
    }

    fn count_chunk(&mut self, key: &Bytes) {
        if key.starts_with(b"OpusHead") || key.starts_with(b"OpusTags") {
            return;
        }
        let size = u64::try_from(key.len()).unwrap_or_default();
        let Some(&index) = self.indices_by_key.get(key) else {
            self.counts.foreign += size;
            return;
        };
        let round = self.sound.len();
        let expected = self.expected.unwrap_or(index);
        let ahead = (index + round - expected) % round;
        let time = self.sound.chunk_duration();
        // A forward jump of more than half the loop is treated as a backward jump, that is, as repeated audio. A
        // listener that really lost that much would have been disconnected.
        if ahead > round / 2 {
            self.counts.repeated += time;
            return;
        }
        self.counts.lost += time * u32::try_from(ahead).unwrap_or_default();
        self.counts.heard += time;
        self.expected = Some((index + 1) % round);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const FRAME: Duration = Duration::from_millis(24);
    const PAGE: Duration = Duration::from_millis(200);

    fn stream(sound: &AudioLoop, indices: impl IntoIterator<Item = usize>) -> Vec<u8> {
        let mut bytes: Vec<u8> = sound.headers(7).concat();
        for (sent, index) in (0..).zip(indices) {
            bytes.extend_from_slice(&sound.chunk(index, sent, 7));
        }
        bytes
    }

    fn counts(form: AudioFormat, indices: impl IntoIterator<Item = usize>) -> Counts {
        let sound = AudioLoop::new(form);
        let mut tally = Tally::new(sound.clone());
        // Feed chunks that are not aligned to frames or pages.
        stream(&sound, indices).chunks(1_000).for_each(|chunk| tally.receive(chunk));
        tally.counts()
    }

    #[test]
    fn two_rounds_lose_and_repeat_nothing() {
        let two = counts(AudioFormat::Mp3, (100..500).chain(0..500));
        assert_eq!(two, Counts { heard: FRAME * 900, ..Counts::default() });
        let two = counts(AudioFormat::Opus, (30..60).chain(0..60));
        assert_eq!(two, Counts { heard: PAGE * 90, ..Counts::default() });
    }

    #[test]
    fn a_gap_is_lost_and_a_step_back_is_repeated() {
        let gap = counts(AudioFormat::Mp3, (490..500).chain(3..10));
        assert_eq!((gap.lost, gap.repeated), (FRAME * 3, Duration::ZERO));
        let back = counts(AudioFormat::Mp3, (10..20).chain(15..30));
        assert_eq!((back.lost, back.repeated, back.heard), (Duration::ZERO, FRAME * 5, FRAME * 20));
        assert_eq!(counts(AudioFormat::Opus, [1, 2, 5]).lost, PAGE * 2);
    }

    #[test]
    fn a_listener_that_connects_again_knows_what_it_missed() {
        let sound = AudioLoop::new(AudioFormat::Mp3);
        let mut tally = Tally::new(sound.clone());
        tally.receive(&stream(&sound, 0..10)[..1_800]);
        tally.reconnected();
        tally.receive(&stream(&sound, 12..20));
        // The tenth frame was incomplete.
        assert_eq!((tally.counts().lost, tally.counts().repeated), (FRAME * 3, Duration::ZERO));
        tally.reconnected();
        tally.receive(&stream(&sound, 15..30));
        assert_eq!((tally.counts().lost, tally.counts().repeated), (FRAME * 3, FRAME * 5));
    }

    #[test]
    fn what_is_not_the_loop_is_counted_apart() {
        let sound = AudioLoop::new(AudioFormat::Mp3);
        let mut tally = Tally::new(sound.clone());
        let mut bytes = stream(&sound, 0..2);
        bytes.splice(192..192, [0xff, 0xfb, 1, 2, 3]);
        tally.receive(&bytes);
        assert_eq!(tally.counts(), Counts { heard: FRAME * 2, foreign: 5, ..Counts::default() });
    }

    proptest! {
        #[test]
        fn random_bytes_are_counted_and_bounded(bytes in proptest::collection::vec(any::<u8>(), 0..5_000)) {
            for form in [AudioFormat::Mp3, AudioFormat::Opus] {
                let mut tally = Tally::new(AudioLoop::new(form));
                tally.receive(&bytes);
                tally.receive(b"OggS");
                prop_assert!(tally.pending.len() <= MAX_PENDING);
                prop_assert_eq!(tally.counts().heard, Duration::ZERO);
            }
        }
    }
}
