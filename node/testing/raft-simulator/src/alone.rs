//! Injects one fault at a time into a healthy cluster. Writes must resume within seconds.

use std::collections::BTreeSet;

use crate::{
    nemesis::{Nemesis, SLOW_SYNC_MS},
    node::Slot,
    scenario::SingleFault,
    wire::Address,
    world::World,
};

/// The duration of a single fault: longer than any timeout.
const DURATION_MS: std::ops::RangeInclusive<u64> = 3_000..=7_000;
/// The duration of a short fault, which ends while the failover is still in progress.
const SHORT_MS: std::ops::RangeInclusive<u64> = 500..=3_500;
/// The duration of each disk sync during a short fault.
const OLD_DISK_SYNC_MS: std::ops::RangeInclusive<u64> = 90..=110;
/// The fault-free time between two faults.
const RECOVERY_MS: u64 = 2_000;
/// The longest allowed write outage after a single fault.
const OUTAGE_MS_MAX: u64 = 4_000;

/// The fault in progress.
#[derive(Clone, Debug)]
pub(crate) struct ActiveFault {
    what: String,
    begun_ms: u64,
    over_ms: u64,
    healed: bool,
    /// Whether the disks stay slow after the fault ends.
    on_old_disks: bool,
}

impl Nemesis {
    /// Starts a single fault, ends it, waits for recovery, and checks the outage.
    pub(crate) fn act_single(&mut self, world: &mut World) {
        match self.alone.clone() {
            None if world.now_ms >= self.next_ms => self.begin_single(world),
            Some(alone) if !alone.healed && world.now_ms >= alone.over_ms => {
                self.heal(world);
                if alone.on_old_disks {
                    self.slow_disks(world, &OLD_DISK_SYNC_MS);
                }
                self.alone = Some(ActiveFault { healed: true, ..alone });
            }
            Some(alone) if world.now_ms >= alone.over_ms + RECOVERY_MS => {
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

    fn begin_single(&mut self, world: &mut World) {
        let Some(victim) = self.victim(world, 700) else { return };
        let kind = self.single.or_else(|| self.rng.pick(&SingleFault::ALL)).unwrap_or(SingleFault::Killed);
        let is_short = kind == SingleFault::CutShort;
        let (begun_ms, lasts_ms) = (world.now_ms, self.rng.within(if is_short { SHORT_MS } else { DURATION_MS }));
        self.faults += 1;
        match kind {
            SingleFault::Killed => self.kill(world, victim),
            SingleFault::RolledBack => {
                self.kill(world, victim);
                world.slots[victim].roll_back();
            }
            SingleFault::Paused => self.pause(world, victim, lasts_ms),
            SingleFault::DiskHangs => self.hang(world, victim, lasts_ms),
            SingleFault::SlowDisks => {
                self.slow_disks(world, &SLOW_SYNC_MS);
                self.kill(world, victim);
            }
            SingleFault::PortClosed => self.close(world, victim),
            SingleFault::SlowLinks => self.slow(world),
            SingleFault::CutOff => self.cut_off(world, victim),
            SingleFault::CutShort => {
                self.slow_disks(world, &OLD_DISK_SYNC_MS);
                self.cut_off(world, victim);
            }
        }
        // The next rollback goes back to this moment, so it also undoes the votes that this fault causes.
        world.slots.iter_mut().for_each(Slot::take_image);
        let what = format!("{kind:?}, node{victim}, for {lasts_ms} ms");
        world.shared.net.note(&("alone", &what), &[]);
        self.alone =
            Some(ActiveFault { what, begun_ms, over_ms: begun_ms + lasts_ms, healed: false, on_old_disks: is_short });
    }

    /// Cuts the node's outgoing traffic, its incoming traffic, or both.
    fn cut_off(&mut self, world: &World, victim: usize) {
        let (cuts_outgoing, cuts_incoming) =
            self.rng.pick(&[(true, false), (false, true), (true, true)]).unwrap_or((true, true));
        let mut ways = BTreeSet::new();
        for other in world.slots.iter().map(|slot| slot.place).filter(|place| *place != victim) {
            let (victim, other) = (Address::Node(victim), Address::Node(other));
            ways.extend(cuts_outgoing.then_some((victim, other)));
            ways.extend(cuts_incoming.then_some((other, victim)));
        }
        world.shared.net.cut(ways, false);
    }
}
