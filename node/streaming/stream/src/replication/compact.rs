//! The compact encoding of frame batches. It omits fields that can be derived from the previous frame or batch.
//!
//! In the plain form each frame carries about 20 bytes of fields, a fifth of an MP3 frame at 32 kbit/s.

use autoradio_proto::peer::{EpochDetails, Frame, FrameBatch, FrameRun, Position};
use tonic::Status;

/// The maximum number of frames in one `FrameRun` message. The limit bounds the memory that the receiving node
/// allocates.
pub(super) const RUN_FRAMES_MAX: usize = 4_096;

/// The encoder or decoder state of one subscription: the previous batch's epoch and that epoch's properties.
#[derive(Debug, Default)]
pub(super) struct Compact {
    epoch: u64,
    content_type: String,
    continues: Option<Position>,
    details: Option<EpochDetails>,
}

/// Collects the values and drops trailing repetitions of the last one.
fn trimmed(values: impl Iterator<Item = u32>) -> Vec<u32> {
    let mut values: Vec<_> = values.collect();
    while matches!(values[..], [.., before, last] if before == last) {
        values.pop();
    }
    values
}

impl Compact {
    /// Packs a batch's frames into one compact `FrameRun`, if their positions are consecutive.
    pub(super) fn pack(&mut self, mut batch: FrameBatch) -> FrameBatch {
        let frames = &batch.frames;
        let is_run = frames.windows(2).all(|pair| pair[0].epoch == pair[1].epoch && pair[0].seq + 1 == pair[1].seq);
        let Some((first, last)) = frames.first().zip(frames.last()).filter(|_| is_run) else { return batch };
        let is_known = std::mem::replace(&mut self.epoch, first.epoch) == first.epoch;
        let mut data = Vec::with_capacity(frames.iter().map(|frame| frame.data.len()).sum());
        frames.iter().for_each(|frame| data.extend_from_slice(&frame.data));
        batch.end = batch.end.filter(|end| (end.epoch, end.seq) > (last.epoch, last.seq));
        batch.run = Some(FrameRun {
            epoch: if is_known { 0 } else { first.epoch },
            seq: first.seq,
            count: u32::try_from(frames.len()).unwrap_or(u32::MAX),
            sizes: trimmed(frames.iter().map(|frame| u32::try_from(frame.data.len()).unwrap_or(u32::MAX))),
            kinds: trimmed(frames.iter().map(|frame| frame.kind)),
            durations_us: trimmed(frames.iter().map(|frame| frame.duration_us)),
            data: data.into(),
        });
        batch.frames = Vec::new();
        if is_known {
            (batch.content_type, batch.continues, batch.details) = (String::new(), None, None);
        }
        batch
    }

    /// Restores the plain form. A batch that was not packed is returned unchanged.
    pub(super) fn unpack(&mut self, mut batch: FrameBatch) -> Result<FrameBatch, Status> {
        let Some(mut run) = batch.run.take() else { return Ok(batch) };
        if run.epoch == 0 {
            (batch.content_type, batch.continues, batch.details) =
                (self.content_type.clone(), self.continues, self.details.clone());
        } else {
            let (content_type, details) = (batch.content_type.clone(), batch.details.clone());
            *self = Self { epoch: run.epoch, content_type, continues: batch.continues, details };
        }
        let count = (run.count as usize).min(RUN_FRAMES_MAX);
        let frame = |index: usize| {
            let value = |values: &[u32]| values.get(index).or(values.last()).copied();
            let size = Some(value(&run.sizes)? as usize).filter(|size| *size <= run.data.len())?;
            let (seq, kind, duration_us) =
                (run.seq.checked_add(index as u64)?, value(&run.kinds)?, value(&run.durations_us)?);
            Some(Frame { epoch: self.epoch, seq, kind, duration_us, data: run.data.split_to(size) })
        };
        batch.frames.reserve_exact(count);
        batch.frames.extend((0..count).map_while(frame));
        if batch.frames.len() != run.count as usize || !run.data.is_empty() {
            return Err(Status::data_loss("the frame sizes of a batch do not match its data"));
        }
        Ok(batch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(epoch: u64, frames: &[(u64, usize)]) -> FrameBatch {
        let frame = |&(seq, size): &(u64, usize)| Frame {
            epoch,
            seq,
            kind: if size == 0 { 3 } else { 1 },
            duration_us: if size == 0 { 0 } else { 24_000 },
            data: vec![seq.to_le_bytes()[0]; size].into(),
        };
        let continues = Some(Position { epoch: epoch - 1, seq: 9 });
        FrameBatch {
            content_type: "audio/mpeg".into(),
            continues,
            details: Some(EpochDetails { node: epoch, ..EpochDetails::default() }),
            frames: frames.iter().map(frame).collect(),
            ..FrameBatch::default()
        }
    }

    #[test]
    fn batches_round_trip() {
        let (mut sender, mut receiver) = (Compact::default(), Compact::default());
        let batches = [
            batch(5, &[(7, 96), (8, 97), (9, 96), (10, 96)]),
            batch(5, &[(11, 0), (12, 96), (13, 0)]),
            batch(6, &[(0, 96), (4, 96)]),
            batch(6, &[(5, 96)]),
            batch(6, &[(6, 96)]),
        ];
        for batch in batches {
            assert_eq!(receiver.unpack(sender.pack(batch.clone())).unwrap(), batch);
        }
    }

    #[test]
    fn equal_frames_of_a_known_epoch_are_described_once() {
        let mut sender = Compact::default();
        sender.pack(batch(5, &[(0, 96)]));
        let packed = sender.pack(batch(5, &[(1, 96), (2, 96), (3, 96)]));
        let run = packed.run.unwrap();
        assert_eq!((run.epoch, run.sizes, run.durations_us, packed.content_type.len()), (0, vec![96], vec![24_000], 0));
    }

    #[test]
    fn damaged_run_is_an_error() {
        let damages: [fn(&mut FrameRun); 4] =
            [|run| run.count = u32::MAX, |run| run.count = 1, |run| run.sizes.clear(), |run| run.seq = u64::MAX];
        for damage in damages {
            let mut packed = Compact::default().pack(batch(5, &[(0, 96), (1, 96)]));
            damage(packed.run.as_mut().unwrap());
            assert!(Compact::default().unpack(packed).is_err());
        }
    }
}
