//! What must hold for each listener once the cluster has healed.

use super::{BUFFER_TOLERANCE_MS, Situation, TITLE_DELAY_MS, WRITE_INTERVAL_MS};
use crate::{
    media::Format,
    plan::FaultKind,
    programme::PLAYOUT_LETTER,
    station::{listener::Listener, source::Source},
};

impl Situation<'_> {
    /// Checks a listener at the end of an episode.
    pub(crate) fn check_healed(&self, listener: &Listener) -> Result<(), String> {
        if self.plan.has_playout() {
            return self.check_playout(listener);
        }
        let Some(best) = self.mount.best_source(self.now_ms).and_then(|best| self.own_source(best.letter)) else {
            return Ok(());
        };
        let (letter, frame_ms) = (best.plan.letter, self.mount.format.frame_ms());
        let slack_ms = BUFFER_TOLERANCE_MS + self.mount.format.join_interval_ms();
        let Some((_, next)) = listener.sequence.next().filter(|(heard, _)| *heard == letter) else {
            return Err(format!("wrong source: it does not get {letter}"));
        };
        let (behind_ms, burst_ms) = (self.now_ms.saturating_sub(next * frame_ms), self.mount.burst_ms());
        let buffered_ms = listener.dry_at_ms.unwrap_or(0).saturating_sub(self.now_ms);
        let mut letters = listener.sequence.runs.iter().filter_map(|(first, _)| first.map(|(letter, _)| letter));
        let has_sender = letters.any(|letter| self.own_source(letter).is_some_and(|source| source.plan.is_sender));
        let is_lossless = has_sender && !self.mount.is_protected() && listener.was_dry_ms.is_some();
        // An encoder sends an Ogg page when it is complete, and a source returns at an earlier join point.
        let page_ms = if let Format::Opus(frames) = self.mount.format { frames * frame_ms } else { 0 };
        let return_ms = if listener.sequence.runs.len() > 1 { self.mount.format.join_interval_ms() } else { 0 };
        let delay_ms_max = burst_ms + slack_ms + page_ms + return_ms + WRITE_INTERVAL_MS;
        if behind_ms + buffered_ms > delay_ms_max && !is_lossless {
            return Err(format!("lasting delay: it plays {} ms behind the source", behind_ms + buffered_ms));
        }
        if self.mount.is_protected() && listener.buffered_ms + slack_ms < burst_ms {
            return Err(format!("drained buffer: it has only {} ms", listener.buffered_ms));
        }
        let titles = possible_titles(best, self.now_ms);
        match titles.contains(&listener.title.as_str()) {
            true => Ok(()),
            false => Err(format!("wrong title: it has {:?} instead of {titles:?}", listener.title)),
        }
    }

    /// Playout follows no outside clock, so a listener's delay is measured against the listener that is furthest ahead.
    fn check_playout(&self, listener: &Listener) -> Result<(), String> {
        let (format, burst_ms) = (self.mount.format, self.mount.burst_ms());
        if !self.mount.has_transcoded_audio() {
            self.check_show(listener)?;
        }
        let position = |it: &Listener| Some(it.sequence.next().filter(|(letter, _)| *letter == PLAYOUT_LETTER)?.1);
        let behind_ms = if self.has_left_reference() || self.mount.has_transcoded_audio() {
            0
        } else {
            let own = position(listener).ok_or("wrong source: it does not get the programme")?;
            format.ms(self.listeners.iter().filter_map(position).max().unwrap_or(own) - own)
        };
        let slack_ms = BUFFER_TOLERANCE_MS + format.join_interval_ms() + WRITE_INTERVAL_MS;
        match listener.dry_at_ms.unwrap_or(0).saturating_sub(self.now_ms) {
            ms if behind_ms + ms > burst_ms + slack_ms => {
                Err(format!("lasting delay: it plays {} ms behind playout", behind_ms + ms))
            }
            ms if ms + slack_ms < burst_ms => Err(format!("drained buffer: it has only {ms} ms")),
            _ => Ok(()),
        }
    }

    /// Checks that a show was on air, unless it was converted or a node failed meanwhile, and that playout has returned.
    fn check_show(&self, listener: &Listener) -> Result<(), String> {
        let Some(show) = self.faults().find(|it| it.kind == FaultKind::Show) else { return Ok(()) };
        let is_expected = !self.has(FaultKind::is_of_node) && self.plan.mounts[0].sources[0].other_format.is_none();
        let last_source = listener.sequence.runs.iter().rev().find_map(|(first, _)| *first);
        let has_heard = last_source.is_some_and(|(letter, number)| {
            letter != PLAYOUT_LETTER && self.mount.format.ms(number) + self.mount.burst_ms() >= show.from_ms
        });
        if (is_expected && !has_heard) || listener.sequence.next().is_some_and(|(it, _)| it != PLAYOUT_LETTER) {
            return Err("wrong source: it did not get the show, and then playout".into());
        }
        match self.plan.compared_show() {
            Some(episode) if episode.end_ms == self.now_ms => listener.check_rotation(|title| self.is_of_show(title)),
            _ => Ok(()),
        }
    }
}

/// The titles that may be current at this time, while the source is on air.
pub(crate) fn possible_titles(source: &Source, at_ms: u64) -> Vec<&str> {
    let first = source.titles.iter().rposition(|(set_ms, _)| set_ms + TITLE_DELAY_MS <= at_ms);
    let recent = source.titles[first.unwrap_or(0)..].iter().filter(|(set_ms, _)| *set_ms <= at_ms + TITLE_DELAY_MS);
    first.is_none().then_some("").into_iter().chain(recent.map(|(_, title)| title.as_str())).collect()
}
