//! Turns the rotation's choice, or a show's file, into an entry.

use std::time::Duration;

use autoradio_machine::library::{Chapter, Playlist, Track};
use autoradio_text::Title;

use super::{
    Planner,
    shows::{Opening, Wanted, file_entry_id},
};
use crate::rules::{
    Entry,
    joint::Extent,
    programme::Origin,
    rotation::{Circumstances, EARLY_MS, Pick, Rotation, Timing},
};

/// The loudness of normalized tracks: -16 LUFS, which AES TD1008 recommends for music streams.
const TARGET_CDB: i32 = -1_600;
/// More gain would mostly amplify noise.
const GAIN_MAX_CDB: i32 = 4_000;
/// A track stays quieter than the target if its peaks would have to be limited by more than this.
const LIMITING_MAX_CDB: i32 = 1_200;

impl<'a> Planner<'a> {
    fn pick(&self, opening: &Opening<'a>, after: &mut Rotation) -> Option<Pick<'a>> {
        let show = match opening.wanted {
            Some(Wanted::File(_, file, _)) => {
                after.file = Some((file_entry_id(file), file.clip.track.added_ms));
                return Some(Pick::new(Origin::Rotation, file_entry_id(file), file.clip.id, &file.clip.track));
            }
            Some(Wanted::Playlist(part, _)) => Some(part),
            None => None,
        };
        let (is_on_air, is_anchored) = (self.situation.is_on_air, self.programme.anchor_ms.is_some());
        let last = self.programme.entries.last().filter(|last| opening.may_overlap && last.segue.is_some());
        let start_ms = self.time_ms(last.map_or(opening.start, Entry::ending));
        let (start_ms, timing) = if is_anchored {
            let (latest_start_ms, show_ms) = (self.time_ms(opening.start), self.next_show_ms(opening));
            (start_ms, Timing::Anchored { latest_start_ms, show_ms })
        } else if is_on_air {
            (start_ms, Timing::Unanchored)
        } else {
            let now_ms = self.situation.due_ms;
            let handover_ms = self.inputs.agenda.handovers_ms.iter().copied().filter(|ms| *ms > now_ms).min();
            (now_ms, Timing::Waiting { handover_ms })
        };
        let is_run_up = opening.placement.run_up_to_ms.is_some();
        // Nobody would hear a request while the programme follows the clock off air.
        let takes_requests = show.is_none() && (is_on_air || !is_anchored) && !is_run_up;
        let at = Circumstances { lists: &self.lists, edits: &self.edits, start_ms, timing, show, takes_requests };
        if is_run_up { after.next_song(&at) } else { after.next(&at) }
    }

    /// `None` leaves the audio as it is.
    fn gain_cdb(&self, track: &Track, playlist: &Playlist) -> Option<i32> {
        let (format, own_cdb) = (self.programme.format, track.cues.gain_cdb.unwrap_or(0));
        if !playlist.normalize {
            // The mixer makes up for the encoder's loss only in entries that have a gain.
            return (own_cdb != 0).then(|| own_cdb - format.loss_cdb(self.inputs.kbit_per_s()));
        }
        let gain_max_cdb = GAIN_MAX_CDB.min(format.ceiling_cdb() + LIMITING_MAX_CDB - track.levels.peak_cdb);
        Some(track.levels.loudness_cdb.map_or(0, |loudness| (TARGET_CDB - loudness).min(gain_max_cdb)) + own_cdb)
    }

    pub(super) fn entry(&self, opening: Opening<'a>) -> Option<Entry> {
        let (format, last) = (self.programme.format, self.programme.entries.last());
        let mut after = last.map_or(&self.programme.base, |last| &last.after).clone();
        if let Some(last) = last.filter(|last| !last.is_file()) {
            after.rewind(format.ms(last.placement.full_length.unwrap_or(0).saturating_sub(last.length)));
        }
        let Pick { entry_id, id, track, origin, list, clock, is_insert, due_ms, broken_rules } =
            self.pick(&opening, &mut after)?;
        let Opening { start, may_overlap, wanted, mut placement } = opening;
        let (default, is_file) = (Playlist::default(), matches!(wanted, Some(Wanted::File(..))));
        let of_request = self.lists.default_playlist().filter(|_| !is_file);
        let playlist = list.map(|(_, playlist)| playlist).or(of_request).unwrap_or(&default);
        let cover = autoradio_library::cover_path(id, track);
        let is_song_insert = is_insert && playlist.inserts_are_songs.unwrap_or_else(|| track.is_song());
        let mut title = match is_insert && !is_song_insert {
            true => last.map(|last| last.title.clone()).unwrap_or_default(),
            false if cover.is_empty() => track.tags.to_title(""),
            false => track.tags.to_title(&format!("{}{cover}", self.inputs.base_url)),
        };
        let extent = if let Some(Wanted::File(part, file, passed_ms)) = wanted {
            title = if track.tags.title.is_empty() { Title::new(&part.name, "") } else { track.tags.to_title("") };
            let place = |it: &Chapter| (format.samples(Duration::from_millis(it.start_ms)), Title::new(&it.title, ""));
            placement.chapters = file.chapters.iter().map(place).collect();
            Extent::of_file(format, track, passed_ms)
        } else {
            let extent = Extent::of_track(format, track, playlist);
            after.advance(format.ms(extent.length - extent.overlap_max));
            extent
        };
        let Extent { offset, length, gaps, cuts, overlap_max, segue } = extent;
        let mut entry = Entry {
            id: entry_id,
            track: id,
            added_ms: track.added_ms,
            bytes: track.bytes,
            origin,
            playlist: list.map(|(name, _)| name.clone()),
            clock: clock.cloned(),
            due_ms,
            is_jingle: is_insert,
            is_song_insert,
            title,
            insert_title: is_insert.then(|| track.tags.to_title("")),
            start,
            length,
            offset,
            gaps,
            cuts,
            fade_in: 0,
            starts_at_full_level: false,
            fade_out: segue.filter(|segue| segue.fades).map_or(0, |segue| segue.tail),
            overlap_max,
            segue,
            is_cut: false,
            gain_cdb: self.gain_cdb(track, playlist),
            peak_cdb: track.levels.peak_cdb,
            changes_format: track.levels.changes_format,
            broken_rules,
            after,
            placement,
        };
        let would_be_early =
            |last: &Entry| due_ms.is_some_and(|due_ms| self.time_ms(last.ending()) + EARLY_MS < due_ms);
        if let Some(last) = last.filter(|last| may_overlap && !is_file && !would_be_early(last)) {
            entry.overlap(last, format, playlist);
        }
        Some(entry)
    }
}
