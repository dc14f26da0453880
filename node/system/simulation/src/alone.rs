//! Injects one fault at a time into a healthy cluster. Writes must resume within seconds.

use std::collections::BTreeSet;

use crate::{
    nemesis::{Nemesis, SLOW_SYNC_MS},
    scenario::Single,
    wire::Place,
    world::World,
};

/// The duration of a single fault: longer than any timeout.
const LASTS_MS: std::ops::RangeInclusive<u64> = 3_000..=7_000;
/// The duration of a fault that ends during the failover. `OLD_DISK_SYNC_MS` is the sync time in that case.
const SHORT_MS: std::ops::RangeInclusive<u64> = 500..=3_500;
const OLD_DISK_SYNC_MS: std::ops::RangeInclusive<u64> = 90..=110;
/// The fault-free time between two faults.
const WELL_MS: u64 = 2_000;
/// The longest allowed write outage after a single fault.
const OUTAGE_MS_MAX: u64 = 4_000;

/// The fault in progress.
#[derive(Clone, Debug)]
pub(crate) struct Alone {
    what: String,
    begun_ms: u64,
    over_ms: u64,
    healed: bool,
    /// Whether the disks stay slow after the fault ends.
    on_old_disks: bool,
}

impl Nemesis {
    /// Starts a single fault, ends it, waits for recovery, and checks the outage.
    pub(crate) fn act_alone(&mut self, world: &mut World) {
        match self.alone.clone() {
            None if world.now_ms >= self.next_ms => self.begin_alone(world),
            Some(alone) if !alone.healed && world.now_ms >= alone.over_ms => {
                self.heal(world);
                if alone.on_old_disks {
                    self.slow_disks(world, &OLD_DISK_SYNC_MS);
                }
                self.alone = Some(Alone { healed: true, ..alone });
            }
            Some(alone) if world.now_ms >= alone.over_ms + WELL_MS => {
                let outage_ms = world.crowd.longest_gap_ms(alone.begun_ms);
                world.shared.net.note(&("outage", outage_ms, &alone.what), &[]);
                if outage_ms > OUTAGE_MS_MAX {
                    let found = format!("no write for {outage_ms} ms after a single fault: {}", alone.what);
                    world.shared.findings.add(found);
                }
                self.longest_outage_ms = self.longest_outage_ms.max(outage_ms);
                self.heal(world);
                (self.alone, self.next_ms) = (None, world.now_ms);
            }
            _ => {}
        }
    }

    fn begin_alone(&mut self, world: &mut World) {
        let Some(victim) = self.victim(world, 700) else { return };
        let kind = self.single.or_else(|| self.dice.pick(&Single::ALL)).unwrap_or(Single::Killed);
        let is_short = kind == Single::CutShort;
        let (begun_ms, lasts_ms) = (world.now_ms, self.dice.within(if is_short { SHORT_MS } else { LASTS_MS }));
        self.faults += 1;
        match kind {
            Single::Killed => self.kill(world, victim),
            Single::Paused => self.pause(world, victim, lasts_ms),
            Single::DiskHangs => self.hang(world, victim, lasts_ms),
            Single::SlowDisks => {
                self.slow_disks(world, &SLOW_SYNC_MS);
                self.kill(world, victim);
            }
            Single::PortClosed => self.close(world, victim),
            Single::SlowLinks => self.slow(world),
            Single::CutOff => self.cut_off(world, victim),
            Single::CutShort => {
                self.slow_disks(world, &OLD_DISK_SYNC_MS);
                self.cut_off(world, victim);
            }
        }
        let what = format!("{kind:?}, node{victim}, for {lasts_ms} ms");
        world.shared.net.note(&("alone", &what), &[]);
        self.alone =
            Some(Alone { what, begun_ms, over_ms: begun_ms + lasts_ms, healed: false, on_old_disks: is_short });
    }

    /// Cuts the node's outgoing traffic, its incoming traffic, or both.
    fn cut_off(&mut self, world: &World, victim: usize) {
        let (is_unheard, is_deaf) =
            self.dice.pick(&[(true, false), (false, true), (true, true)]).unwrap_or((true, true));
        let mut ways = BTreeSet::new();
        for other in world.slots.iter().map(|slot| slot.place).filter(|place| *place != victim) {
            let (victim, other) = (Place::Node(victim), Place::Node(other));
            ways.extend(is_unheard.then_some((victim, other)));
            ways.extend(is_deaf.then_some((other, victim)));
        }
        world.shared.net.cut(ways, false);
    }
}

//~ Alone>ActiveFault LASTS_MS>DURATION_MS WELL_MS>RECOVERY_MS is_unheard>cuts_outgoing is_deaf>cuts_incoming act_alone>act_single begin_alone>begin_single
