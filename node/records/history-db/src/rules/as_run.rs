//! The as-run log: gives each moment of a mount to exactly one item (invariant 20).
//!
//! Records overlap, because a title stays during silence and inserts, and because each side of a partition has a source.
//! The strongest record gets the time.

use std::{collections::BTreeSet, ops::Range};

use super::{
    spots::InsertAiring,
    stretches::is_live,
    timeline::{Entry, Play, Subject},
};
use crate::day_log::{OnAir, Stretch};

/// Whose time an item has. The fields are indexes of the inputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Owner {
    Play(usize),
    Insert(usize),
    Stretch(usize),
}

/// One item. Only a play or an insert that was interrupted has several periods.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Item {
    pub owner: Owner,
    pub periods: Vec<Range<i64>>,
}

/// From the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Strength {
    Stretch,
    StandInPlay,
    Play,
    Insert,
    Silence,
}

struct Claim {
    period: Range<i64>,
    strength: Strength,
    owner: Owner,
}

/// One mount's records, each in order of start time.
pub(crate) struct Records<'a> {
    /// They have no gaps, and cover the others.
    pub stretches: &'a [Stretch],
    pub plays: &'a [Entry<Play>],
    pub inserts: &'a [InsertAiring],
}

impl Records<'_> {
    /// The items in order of start time.
    pub(crate) fn items(&self) -> Vec<Item> {
        let mut items = Vec::<Item>::new();
        let (mut of_plays, mut of_inserts) = (vec![None; self.plays.len()], vec![None; self.inserts.len()]);
        for (owner, period) in self.pieces() {
            let known = match owner {
                Owner::Play(index) => &mut of_plays[index],
                Owner::Insert(index) => &mut of_inserts[index],
                Owner::Stretch(_) => &mut None,
            };
            match *known.get_or_insert(items.len()) {
                at if at < items.len() => items[at].periods.push(period),
                _ => items.push(Item { owner, periods: vec![period] }),
            }
        }
        items
    }

    /// Like [`Self::items`], with an item for each period.
    pub(crate) fn periods(&self) -> Vec<Item> {
        self.pieces().into_iter().map(|(owner, period)| Item { owner, periods: vec![period] }).collect()
    }

    fn claims(&self) -> Vec<Claim> {
        let mut claims = Vec::new();
        for (index, stretch) in self.stretches.iter().enumerate() {
            let strength = if stretch.on_air == OnAir::Silence { Strength::Silence } else { Strength::Stretch };
            claims.push(Claim { period: stretch.period.clone(), strength, owner: Owner::Stretch(index) });
        }
        for (index, play) in self.plays.iter().enumerate() {
            let strength = if play.airing.is_fallback { Strength::StandInPlay } else { Strength::Play };
            claims.extend(play.periods().map(|period| Claim { period, strength, owner: Owner::Play(index) }));
        }
        // A song that plays as an insert has both records, with the same id.
        let songs = BTreeSet::from_iter(self.plays.iter().filter_map(|play| play.subject.id));
        for (index, airing) in self.inserts.iter().enumerate().filter(|(_, it)| !songs.contains(&it.insert.id)) {
            let (strength, owner) = (Strength::Insert, Owner::Insert(index));
            claims.extend(airing.parts.iter().cloned().map(|period| Claim { period, strength, owner }));
        }
        claims.sort_by_key(|claim| claim.period.start);
        claims
    }

    /// Each period with its owner, in order and without gaps.
    fn pieces(&self) -> Vec<(Owner, Range<i64>)> {
        let claims = self.claims();
        let mut edges = Vec::from_iter(claims.iter().flat_map(|claim| [claim.period.start, claim.period.end]));
        edges.sort_unstable();
        edges.dedup();
        let (mut later, mut current) = (claims.iter().peekable(), Vec::<&Claim>::new());
        let mut pieces = Vec::new();
        for &[start_ms, end_ms] in edges.array_windows() {
            current.extend(std::iter::from_fn(|| later.next_if(|claim| claim.period.start <= start_ms)));
            current.retain(|claim| claim.period.end > start_ms);
            // In a partition, the side without the live source plays a stand-in. Of equal claims, the latest wins.
            let has_live_source = current.iter().any(|claim| self.on_air(claim.owner).is_some_and(is_live));
            let allowed = current.iter().filter(|claim| !has_live_source || claim.strength != Strength::StandInPlay);
            if let Some(claim) = allowed.max_by_key(|claim| claim.strength) {
                append(&mut pieces, claim.owner, start_ms..end_ms);
            }
        }
        let mut joined = Vec::<(Owner, Range<i64>)>::new();
        for (owner, period) in pieces {
            let before = joined.last().map(|(before, _)| *before).filter(|before| self.has_audio(*before));
            append(&mut joined, before.filter(|_| self.is_sliver(owner, &period)).unwrap_or(owner), period);
        }
        joined
    }

    fn on_air(&self, owner: Owner) -> Option<OnAir> {
        if let Owner::Stretch(index) = owner { Some(self.stretches[index].on_air) } else { None }
    }

    fn has_audio(&self, owner: Owner) -> bool {
        self.on_air(owner).is_none_or(OnAir::has_audio)
    }

    /// Whether a piece exists only because two records date the same moment differently.
    fn is_sliver(&self, owner: Owner, period: &Range<i64>) -> bool {
        let may_be_short = match owner {
            Owner::Play(index) => self.plays[index].open && self.plays[index].start_ms == period.start,
            Owner::Insert(_) => true,
            Owner::Stretch(_) => !self.has_audio(owner),
        };
        !may_be_short && period.end - period.start < Play::MIN_LENGTH_MS
    }
}

fn append(pieces: &mut Vec<(Owner, Range<i64>)>, owner: Owner, period: Range<i64>) {
    match pieces.last_mut().filter(|(last, before)| *last == owner && before.end == period.start) {
        Some((_, before)) => before.end = period.end,
        None => pieces.push((owner, period)),
    }
}
