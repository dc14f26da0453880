//! Compares the as-run log and its views with what the listeners received.

use std::ops::Range;

use anyhow::Context;
use serde_json::Value;

use super::{Difference, Event, Script, TOLERANCE_MS};
use crate::{
    station::recorder::{Block, JOINT_BLOCKS_MAX, SILENT_PEAK, Sound},
    week::START_WALL_MS,
};

/// A node that loses power has not stored what it observed in this time.
const UNSTORED_MS: u64 = 5_000;
/// A listener's audio begins up to this long before it connects.
const BURST_MS: u64 = 6_000;

/// The output of radioctl.
pub(crate) struct Reports {
    /// `history --all`.
    pub(crate) items: Value,
    pub(crate) stats: Value,
    pub(crate) timeline: Value,
    /// `report plays`.
    pub(crate) royalties: Value,
}

#[derive(Debug)]
struct Item<'a> {
    kind: &'a str,
    text: &'a str,
    period: Range<u64>,
    length_s: f64,
    listeners: usize,
    listened_s: f64,
}

impl<'a> Item<'a> {
    fn new(row: &'a Value) -> Option<Self> {
        let time = |field: &str| Some(row[field].as_u64()?.saturating_sub(START_WALL_MS));
        Some(Self {
            kind: row["kind"].as_str()?,
            text: row["text"].as_str()?,
            period: time("start_ms")?..time("end_ms")?,
            length_s: row["length_s"].as_f64()?,
            listeners: row["listeners"].as_u64()?.try_into().ok()?,
            listened_s: row["listened_s"].as_f64()?,
        })
    }

    fn has(&self, script: &Script, block: &Block) -> bool {
        let is_near = self.period.start < block.end_ms() + TOLERANCE_MS && block.at_ms < self.period.end + TOLERANCE_MS;
        let is_track =
            |hz: u64| script.tracks.iter().any(|it| u64::from(it.tone_hz) == hz && self.text.ends_with(it.title()));
        is_near
            && match block.sound {
                Sound::Tone(hz) => matches!(self.kind, "song" | "insert") && is_track(hz),
                Sound::Source(letter) if block.peak >= SILENT_PEAK => {
                    self.kind == "untitled" || self.text.starts_with(letter)
                }
                Sound::Source(_) | Sound::Silence => self.kind == "silence",
            }
    }

    /// The listeners whose audio overlaps the item by more than `margin_ms`, which may be negative.
    fn audience(&self, received: &[Range<u64>], margin_ms: i64) -> usize {
        received
            .iter()
            .filter(|it| {
                it.end.min(self.period.end).cast_signed() - it.start.max(self.period.start).cast_signed() > margin_ms
            })
            .count()
    }
}

/// The part of a listener's audio that its node has certainly stored.
fn stored(script: &Script, received: &Range<u64>) -> Option<Range<u64>> {
    let cuts = script.events.iter().filter(|(_, event)| *event == Event::CutPowerOfPlayingNode);
    match cuts.map(|(second, _)| second * 1_000).find(|cut_ms| cut_ms.abs_diff(received.end) <= UNSTORED_MS) {
        Some(cut_ms) if received.start + BURST_MS + UNSTORED_MS > cut_ms => None,
        Some(cut_ms) => Some(received.start..cut_ms - UNSTORED_MS),
        None => Some(received.clone()),
    }
}

impl Reports {
    /// `listeners` has the audio of each connection.
    pub(crate) fn compare(&self, script: &Script, listeners: &[Vec<Block>]) -> anyhow::Result<Vec<Difference>> {
        let rows = self.items["plays"].as_array().context("radioctl listed no items")?;
        let items: Vec<_> = rows.iter().map(Item::new).collect::<Option<_>>().context("an item lacks a field")?;
        let mut found = Vec::new();
        for blocks in listeners {
            let is_logged = |block: &Block| items.iter().any(|item| item.has(script, block));
            let runs = blocks.chunk_by(|a, b| is_logged(a) == is_logged(b));
            for run in runs.filter(|run| run.len() > JOINT_BLOCKS_MAX && !is_logged(&run[0])) {
                found.push((run[0].at_ms, format!("no item has {} blocks like {:?}", run.len(), run[0])));
            }
        }
        let margin_ms = TOLERANCE_MS.cast_signed();
        let received =
            Vec::from_iter(listeners.iter().filter_map(|blocks| Some(blocks.first()?.at_ms..blocks.last()?.end_ms())));
        let stored = Vec::from_iter(received.iter().filter_map(|period| stored(script, period)));
        for item in &items {
            // An interrupted song was not on air for all of its period.
            let is_whole = item.length_s + 1.0 > (item.period.end - item.period.start) as f64 / 1e3;
            let possible =
                if is_whole { item.audience(&stored, margin_ms) } else { 0 }..=item.audience(&received, -margin_ms);
            if !possible.contains(&item.listeners) {
                found.push((item.period.start, format!("{possible:?} listeners received {item:?}")));
            }
        }
        found.extend(self.compare_sums(&items).into_iter().map(|text| (0, text)));
        Ok(found)
    }

    fn compare_sums(&self, items: &[Item<'_>]) -> Vec<String> {
        let length_s =
            |wanted: fn(&Item<'_>) -> bool| items.iter().filter(|it| wanted(it)).map(|it| it.length_s).sum::<f64>();
        let (start_ms, end_ms) =
            (items.first().map_or(0, |it| it.period.start), items.iter().map(|it| it.period.end).max());
        let number = |value: &Value| value.as_f64().unwrap_or(f64::NAN);
        let entries = self.timeline["entries"].as_array().into_iter().flatten();
        let outage_s =
            entries.filter(|it| it["kind"] == "silence" || it["kind"] == "off_air").map(|it| number(&it["length_s"]));
        let is_untitled = items.iter().any(|it| it.kind == "untitled" && it.length_s > 3.0);
        // The time before a mount's first audio is no outage.
        let idle_s: f64 = items.iter().take_while(|it| it.kind == "off_air").map(|it| it.length_s).sum();
        let sums = [
            ("the mount's time", length_s(|_| true), (end_ms.unwrap_or(0) - start_ms) as f64 / 1e3, 1.0),
            (
                "the time listened",
                items.iter().map(|it| it.listened_s).sum(),
                number(&self.stats["total"]["listener_hours"]) * 3_600.0,
                1.0,
            ),
            ("the outages", length_s(|it| matches!(it.kind, "silence" | "off_air")) - idle_s, outage_s.sum(), 1.0),
            (
                "the reported plays",
                items.iter().filter(|it| it.kind == "song").count() as f64,
                number(&self.royalties["plays"]),
                1.0,
            ),
            (
                "the report's completeness",
                f64::from(u8::from(is_untitled)),
                f64::from(u8::from(self.royalties["complete"] == false)),
                0.0,
            ),
        ];
        let wrong =
            sums.into_iter().filter(|(_, own, other, tolerance)| other.is_nan() || (own - other).abs() > *tolerance);
        wrong.map(|(what, own, other, _)| format!("{what}: {own} by the items, but {other}")).collect()
    }
}
