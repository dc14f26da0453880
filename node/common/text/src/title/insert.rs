//! The details of a jingle, a spot or a bulletin, which travel with the title of the song before it.

use super::Tags;

/// One play of an insert. Listeners never see it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InsertPlay {
    /// Every node gives the same play the same id.
    pub id: u64,
    /// How long the insert plays before the next track may start, unless it is cut.
    pub planned_ms: u64,
    /// The time for which it was ordered, in milliseconds since 1970.
    pub due_ms: Option<u64>,
    /// The playlist that has the track.
    pub playlist: String,
    /// The clock or the break that chose the playlist. Empty if there is none.
    pub clock: String,
    /// The track's id.
    pub track: String,
    /// The track's own title.
    pub title: String,
}

impl InsertPlay {
    pub(super) fn from_fields<'a>(mut fields: impl Iterator<Item = &'a str>) -> Option<Self> {
        let (id, planned_ms) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
        let due_ms = fields.next().and_then(|due_ms| due_ms.parse().ok());
        let [playlist, clock, track, title] = std::array::from_fn(|_| fields.next().unwrap_or_default().to_owned());
        Some(Self { id, planned_ms, due_ms, playlist, clock, track, title })
    }

    /// The cleaned fields, in the order that [`Self::from_fields`] reads.
    pub(super) fn clean_fields(&self) -> [String; 7] {
        let due_ms = self.due_ms.map(|due_ms| due_ms.to_string()).unwrap_or_default();
        let [playlist, clock, track, title] =
            [&self.playlist, &self.clock, &self.track, &self.title].map(|text| Tags::clean_text(text));
        [self.id.to_string(), self.planned_ms.to_string(), due_ms, playlist, clock, track, title]
    }
}
