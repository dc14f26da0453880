//! Keeps a record open in the history for each state and incident that this node observes as a witness.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_events::history::{Note, NoteKind, Observer, PartGuard};
use autoradio_machine::MountName;

use crate::rules::{MountState, Observation, OpenAlert, SILENT_SOURCE};

/// After a longer time between two polls, this process was paused and has observed nothing meanwhile.
const PAUSE_MS: u64 = 5_000;

/// The open records.
#[derive(Default)]
pub(crate) struct Notes {
    mounts: BTreeMap<MountName, (MountState, PartGuard)>,
    alerts: BTreeMap<OpenAlert, PartGuard>,
    polled_ms: u64,
}

fn is_same(known: &MountState, state: &MountState) -> bool {
    (known.kind, &known.cause, &known.show) == (state.kind, &state.cause, &state.show)
}

fn note_of(state: &MountState) -> Note {
    let text = state.detail.as_ref().map_or_else(|| state.cause.clone(), |it| format!("{} ({it})", state.cause));
    Note { kind: state.kind, text, show: state.show.clone(), is_for_all_mounts: false }
}

impl Notes {
    /// `now_ms` is the time on the history's clock.
    pub(crate) fn update(&mut self, history: &Observer, observation: &Observation, now_ms: u64) {
        let polled_ms = std::mem::replace(&mut self.polled_ms, now_ms);
        if now_ms.saturating_sub(polled_ms) > PAUSE_MS {
            let records = self.mounts.values_mut().map(|(_, record)| record).chain(self.alerts.values_mut());
            records.for_each(|record| record.set_end(polled_ms));
            // This poll's view and ledger are still those from before the pause.
            let was_paused = !self.mounts.is_empty();
            self.mounts.clear();
            self.alerts.clear();
            if was_paused {
                return;
            }
        }
        for (mount, _) in self.mounts.extract_if(.., |mount, _| !observation.mounts.contains_key(mount)) {
            if observation.is_witness {
                let note = Note {
                    kind: NoteKind::Deleted,
                    text: String::new(),
                    show: String::new(),
                    is_for_all_mounts: false,
                };
                history.note(&mount, now_ms, note).set_end(now_ms + 1);
            }
        }
        for (mount, state) in &observation.mounts {
            self.update_mount(history, mount, state, now_ms);
        }
        let open: BTreeSet<_> = observation.alerts.iter().collect();
        self.alerts.retain(|alert, _| open.contains(alert));
        for alert in open {
            let mount = alert.mount.as_ref().or_else(|| observation.mounts.keys().next());
            if let Some(mount) = mount.filter(|_| !self.alerts.contains_key(alert)) {
                let (kind, text, is_for_all_mounts) = (alert.kind, alert.title.clone(), alert.mount.is_none());
                let note = Note { kind, text, show: String::new(), is_for_all_mounts };
                self.alerts.insert(alert.clone(), history.note(mount, alert.since_ms.min(now_ms), note));
            }
        }
    }

    fn update_mount(&mut self, history: &Observer, mount: &MountName, state: &MountState, now_ms: u64) {
        let mut start_ms = now_ms;
        if let Some((known, record)) = self.mounts.get_mut(mount) {
            let earlier = std::mem::replace(&mut known.silence, state.silence);
            let new = state.silence.filter(|it| earlier.is_none_or(|earlier| earlier.start_ms != it.start_ms));
            // Listeners heard the silence before it was detected. A source that sends nothing has an outage instead.
            if let Some(silence) = new.filter(|_| known.kind == NoteKind::OnAir) {
                let note = Note { kind: NoteKind::SilentSource, text: SILENT_SOURCE.into(), ..note_of(state) };
                let end_ms = silence.end_ms.unwrap_or(now_ms).min(now_ms);
                history.note(mount, silence.start_ms.min(end_ms), note).set_end(end_ms);
            }
            if is_same(known, state) {
                return;
            }
            if known.kind == NoteKind::SilentSource {
                start_ms = state.silence.and_then(|it| it.end_ms).unwrap_or(now_ms).min(now_ms);
            }
            record.set_end(start_ms);
        }
        self.mounts.insert(mount.clone(), (state.clone(), history.note(mount, start_ms, note_of(state))));
    }
}

#[cfg(test)]
mod tests {
    use autoradio_events::history::Subject;
    use autoradio_placement::reports::silence::Silence;

    use super::*;

    fn state(kind: NoteKind, detail: &str, silence: Option<Silence>) -> MountState {
        MountState { kind, cause: "why".into(), detail: Some(detail.into()), show: String::new(), silence }
    }

    /// Returns the kind, the start and the end of each record.
    fn record(polls: &[(u64, MountState)]) -> Vec<(NoteKind, u64, Option<u64>)> {
        let (history, mut notes) = (Observer::default(), Notes::default());
        history.start(0);
        for (now_ms, state) in polls {
            let mounts = [(MountName::parse("/a").unwrap(), state.clone())].into();
            notes.update(&history, &Observation { mounts, ..Observation::default() }, *now_ms);
        }
        let parts = history.drain().unwrap().parts.into_iter();
        let mut found: Vec<_> = parts
            .map(|part| match part.subject {
                Subject::Note(note) => (note.kind, part.start_ms, part.end_ms),
                other => panic!("{other:?}"),
            })
            .collect();
        found.sort_by_key(|(_, start_ms, _)| *start_ms);
        found
    }

    #[test]
    fn notes_join_without_a_gap_and_a_new_error_text_begins_none() {
        let polls = [
            (10_000, state(NoteKind::OnAir, "", None)),
            (10_500, state(NoteKind::Outage, "refused", None)),
            (11_000, state(NoteKind::Outage, "timed out", None)),
        ];
        assert_eq!(record(&polls), [(NoteKind::OnAir, 10_000, Some(10_500)), (NoteKind::Outage, 10_500, None)]);
    }

    #[test]
    fn paused_node_notes_nothing_about_its_pause() {
        let polls = [10_000, 10_500, 70_000, 70_500].map(|now_ms| (now_ms, state(NoteKind::OnAir, "", None)));
        assert_eq!(record(&polls), [(NoteKind::OnAir, 10_000, Some(10_500)), (NoteKind::OnAir, 70_500, None)]);
    }

    #[test]
    fn silence_has_the_times_that_its_node_reports() {
        let silence = |end_ms| Some(Silence { start_ms: 20_200, end_ms });
        let polls = [
            (50_000, state(NoteKind::OnAir, "", None)),
            (51_500, state(NoteKind::SilentSource, "", silence(None))),
            (55_000, state(NoteKind::SilentSource, "", None)),
            (58_000, state(NoteKind::OnAir, "", silence(Some(56_700)))),
        ];
        let expected = [
            (NoteKind::SilentSource, 20_200, Some(51_500)),
            (NoteKind::OnAir, 50_000, Some(51_500)),
            (NoteKind::SilentSource, 51_500, Some(56_700)),
            (NoteKind::OnAir, 56_700, None),
        ];
        assert_eq!(record(&polls), expected);
    }

    #[test]
    fn silence_is_noted_if_playlists_replace_it_between_two_polls() {
        let silence = Some(Silence { start_ms: 20_200, end_ms: Some(50_300) });
        let polls = [(50_000, None), (51_000, silence), (51_500, silence)];
        let found = record(&polls.map(|(now_ms, silence)| (now_ms, state(NoteKind::OnAir, "", silence))));
        assert_eq!(found, [(NoteKind::SilentSource, 20_200, Some(50_300)), (NoteKind::OnAir, 50_000, None)]);
    }
}
