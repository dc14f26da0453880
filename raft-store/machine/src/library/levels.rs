//! The measurements of a track's audio, and the cues with which people override them.

use std::{ops::RangeInclusive, time::Duration};

use autoradio_text::{InvalidValue, duration, invalid};
use serde::{Deserialize, Serialize};

/// The result of measuring a track's audio. Levels are in hundredths of a decibel.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Levels {
    /// The length of the decoded file.
    pub length_us: u64,
    /// The end of the silence at the start.
    pub start_us: u64,
    /// The start of the silence at the end.
    pub end_us: u64,
    /// The time from which the ending is quiet, so that the next track can start. `None` if it was not measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub segue_us: Option<u64>,
    /// The integrated loudness (ITU-R BS.1770), relative to full scale. `None` for silence.
    pub loudness_cdb: Option<i32>,
    /// The highest sample, relative to full scale.
    pub peak_cdb: i32,
    /// Whether the sample rate or the channels change within the file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub changes_format: bool,
}

impl Levels {
    /// The shortest playing time. This limits the number of decoders that one segment of playout needs.
    pub const LENGTH_MIN_US: u64 = 250_000;
}

/// A long silence inside a file. Its times count from the start of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Silence {
    /// Its start.
    pub start_us: u64,
    /// Its end.
    pub end_us: u64,
}

/// People's settings for playing a track. Times count from the start of the file. `None` leaves the measurement in force.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Cues {
    /// The start of the track.
    pub start_us: Option<u64>,
    /// The end of the track.
    pub end_us: Option<u64>,
    /// The start of the next track.
    pub segue_us: Option<u64>,
    /// A gain in hundredths of a decibel. It is added to the gain that evens out the loudness.
    pub gain_cdb: Option<i32>,
}

impl Cues {
    /// The valid values of `gain_cdb`.
    pub const GAIN_CDB: RangeInclusive<i32> = -2_400..=2_400;
    /// The longest time from a segue point to the end.
    pub const OVERLAP_MAX_US: u64 = 15_000_000;

    /// Whether nothing is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The measurements, with the times that these cues set. A measured segue point belongs to the measured end, so
    /// another end becomes a cold one.
    #[must_use]
    pub fn apply(&self, levels: &Levels) -> Levels {
        let (start_us, end_us) = (self.start_us.unwrap_or(levels.start_us), self.end_us.unwrap_or(levels.end_us));
        let measured_us = levels.segue_us.map(|at_us| if at_us > start_us { at_us.min(end_us) } else { end_us });
        let measured_us = measured_us.map(|at_us| if end_us > levels.end_us { end_us } else { at_us });
        Levels { start_us, end_us, segue_us: self.segue_us.or(measured_us), ..*levels }
    }

    /// The cues that still make sense for other audio: all, or only the gain.
    #[must_use]
    pub fn fitted_to(self, levels: &Levels) -> Self {
        if self.check(levels).is_ok() { self } else { Self { gain_cdb: self.gain_cdb, ..Self::default() } }
    }

    pub(super) fn check(&self, levels: &Levels) -> Result<(), InvalidValue> {
        let show = |us| duration::exact(Duration::from_millis(us / 1_000));
        let Levels { start_us, end_us, length_us, .. } = self.apply(levels);
        let earliest_us = start_us.saturating_add(Levels::LENGTH_MIN_US);
        if self.gain_cdb.is_some_and(|gain| !Self::GAIN_CDB.contains(&gain)) {
            let max_db = Self::GAIN_CDB.end() / 100;
            return Err(invalid!("the gain must be from -{max_db} to {max_db} dB").in_field("gain_db"));
        } else if self.end_us.is_some_and(|end_us| end_us > length_us) {
            return Err(invalid!("the end must be within the file, which lasts {}", show(length_us)).in_field("end_ms"));
        } else if self.start_us.or(self.end_us).is_some() && end_us < earliest_us {
            let (start, end, least) = (show(start_us), show(end_us), show(Levels::LENGTH_MIN_US));
            let field = if self.end_us.is_some() { "end_ms" } else { "start_ms" };
            return Err(invalid!("the start ({start}) must be at least {least} before the end ({end})").in_field(field));
        }
        let valid = earliest_us.max(end_us.saturating_sub(Self::OVERLAP_MAX_US))..=end_us;
        if self.segue_us.is_some_and(|segue_us| !valid.contains(&segue_us)) {
            let (first, last) = (show(*valid.start()), show(end_us));
            return Err(invalid!("the segue point must be from {first} to the end, {last}; move the end too")
                .in_field("segue_ms"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SONG: Levels = Levels {
        length_us: 200_000_000,
        start_us: 1_000_000,
        end_us: 198_000_000,
        segue_us: Some(194_000_000),
        loudness_cdb: None,
        peak_cdb: 0,
        changes_format: false,
    };

    fn cues(start_s: Option<u64>, end_s: Option<u64>, segue_s: Option<u64>) -> Cues {
        let [start_us, end_us, segue_us] = [start_s, end_s, segue_s].map(|s| s.map(|s| s * 1_000_000));
        Cues { start_us, end_us, segue_us, gain_cdb: Some(-300) }
    }

    #[test]
    fn measured_segue_point_never_lies_outside_the_cues() {
        let segue_s = |cues: Cues| cues.apply(&SONG).segue_us.unwrap() / 1_000_000;
        assert_eq!(segue_s(cues(Some(30), None, None)), 194);
        assert_eq!(segue_s(cues(None, Some(120), None)), 120);
        assert_eq!(segue_s(cues(Some(196), None, None)), 198);
        assert_eq!(segue_s(cues(None, Some(200), None)), 200);
        assert_eq!(segue_s(cues(None, Some(120), Some(115))), 115);
    }

    #[test]
    fn cues_that_do_not_fit_the_audio_are_rejected_or_dropped() {
        for wrong in [
            cues(Some(198), None, None),
            cues(None, Some(201), None),
            cues(Some(50), Some(40), None),
            cues(None, None, Some(199)),
            cues(None, None, Some(100)),
        ] {
            assert!(wrong.check(&SONG).is_err(), "{wrong:?}");
            assert_eq!(wrong.fitted_to(&SONG), cues(None, None, None));
        }
        assert!(Cues { gain_cdb: Some(2_401), ..Cues::default() }.check(&SONG).is_err());
        assert_eq!(cues(Some(5), Some(100), Some(90)).fitted_to(&SONG), cues(Some(5), Some(100), Some(90)));
    }
}
