//! Injects faults as the seed dictates.

use std::{collections::BTreeSet, ops::RangeInclusive};

use autoradio_store::Role;

use crate::{alone::ActiveFault, rng::Rng, scenario::SingleFault, wire::Address, world::World};

/// The time between two faults.
const PAUSE_MS: RangeInclusive<u64> = 150..=3_500;
/// The message loss rates to choose from. A write is only acknowledged if four messages arrive, so the rates compound.
const LOSSES_PER_MILLE: [u64; 3] = [20, 80, 200];
/// How long faults last.
const CUT_MS: RangeInclusive<u64> = 300..=3_500;
const DEAD_MS: RangeInclusive<u64> = 50..=2_500;
const PAUSED_MS: RangeInclusive<u64> = 100..=4_000;
const HANGS_MS: RangeInclusive<u64> = 200..=5_000;
/// The bandwidth of slow links: 0.6 to 1.2 Mbit/s. It is lower than in reality, because the simulation also writes
/// smaller values.
const SLOW_BYTES_PER_MS: RangeInclusive<u64> = 75..=150;
/// The sync time of slow disks: longer than a heartbeat, but too short to count as a hung disk.
pub(crate) const SLOW_SYNC_MS: RangeInclusive<u64> = 100..=600;
/// The share of runs that have one fault at a time.
const ALONE_PER_MILLE: u64 = 350;
/// The cluster never shrinks below this size.
const MEMBERS_MIN: usize = 3;

/// The fault injector and its schedule.
pub(crate) struct Nemesis {
    pub(crate) rng: Rng,
    pub(crate) next_ms: u64,
    heal_ms: Option<u64>,
    pub(crate) faults: usize,
    pub(crate) membership_changes: usize,
    /// Whether faults come one at a time. The remaining fields apply only in that mode.
    one_at_a_time: bool,
    pub(crate) single: Option<SingleFault>,
    pub(crate) alone: Option<ActiveFault>,
    pub(crate) longest_outage_ms: u64,
}

impl Nemesis {
    pub(crate) fn new(mut rng: Rng, start_ms: u64, single: Option<SingleFault>) -> Self {
        let one_at_a_time = rng.chance(ALONE_PER_MILLE) || single.is_some();
        Self {
            rng,
            next_ms: start_ms,
            heal_ms: None,
            faults: 0,
            membership_changes: 0,
            one_at_a_time,
            single,
            alone: None,
            longest_outage_ms: 0,
        }
    }

    /// Starts and ends the faults that are due.
    pub(crate) fn act(&mut self, world: &mut World) {
        if self.one_at_a_time {
            return self.act_single(world);
        }
        if self.heal_ms.is_some_and(|at| at <= world.now_ms) {
            self.heal(world);
        }
        if self.next_ms > world.now_ms {
            return;
        }
        self.next_ms = world.now_ms + self.rng.within(PAUSE_MS);
        self.faults += 1;
        match self.rng.below(100) {
            0..22 => self.cut(world),
            22..37 => self.kill_one(world),
            37..46 => self.kill_many(world),
            46..61 => {
                if let Some(victim) = self.victim(world, 600) {
                    let paused_ms = self.rng.within(PAUSED_MS);
                    self.pause(world, victim, paused_ms);
                }
            }
            61..68 => {
                if let Some(victim) = self.victim(world, 600) {
                    let hangs_ms = self.rng.within(HANGS_MS);
                    self.hang(world, victim, hangs_ms);
                }
            }
            68..73 => {
                if let Some(victim) = self.victim(world, 500) {
                    self.close(world, victim);
                    self.heal_ms = Some(world.now_ms + self.rng.within(CUT_MS));
                }
            }
            73..78 => {
                self.slow(world);
                self.heal_ms = Some(world.now_ms + self.rng.within(CUT_MS));
            }
            78..81 => {
                self.slow_disks(world, &SLOW_SYNC_MS);
                self.heal_ms = Some(world.now_ms + self.rng.within(CUT_MS));
            }
            81..86 => {
                let per_mille = self.rng.pick(&LOSSES_PER_MILLE).unwrap_or(0);
                world.shared.net.note(&("loss", per_mille), &[]);
                world.shared.net.set_loss(per_mille);
                self.heal_ms = Some(world.now_ms + self.rng.within(CUT_MS));
            }
            _ => self.change_members(world),
        }
    }

    /// Ends all network faults and disk slowdowns.
    pub(crate) fn heal(&mut self, world: &World) {
        world.shared.net.note(&"heal", &[]);
        world.shared.net.cut(BTreeSet::new(), false);
        world.shared.net.set_loss(0);
        world.shared.net.close(BTreeSet::new());
        world.shared.net.set_slow(None);
        world.slots.iter().for_each(|slot| slot.slow_disk(None));
        self.heal_ms = None;
    }

    /// Picks a running node. It prefers the leader with a probability of `leader_per_mille`.
    pub(crate) fn victim(&mut self, world: &World, leader_per_mille: u64) -> Option<usize> {
        let alive = |slot: &&crate::node::Slot| slot.process.is_some() && !slot.paused();
        let places: Vec<_> = world.slots.iter().filter(alive).map(|slot| slot.place).collect();
        let leads = |place: &&usize| {
            let life = world.slots[**place].process.as_ref();
            life.is_some_and(|life| life.server.consensus.status().role == Role::Leader)
        };
        let leader = places.iter().find(leads).copied();
        let any = self.rng.pick(&places);
        if self.rng.chance(leader_per_mille) { leader.or(any) } else { any }
    }

    fn cut(&mut self, world: &mut World) {
        let Some(victim) = self.victim(world, 500) else { return };
        let all: Vec<_> = world.slots.iter().map(|slot| slot.place).collect();
        let mut ways = BTreeSet::new();
        let kind = self.rng.below(6);
        let both = |ways: &mut BTreeSet<_>, a: usize, b: usize| {
            ways.extend([(Address::Node(a), Address::Node(b)), (Address::Node(b), Address::Node(a))]);
        };
        let others = all.iter().copied().filter(|place| *place != victim);
        match kind {
            // Cut one node's traffic: both directions, only outgoing, or only incoming.
            0 | 1 => others.for_each(|other| both(&mut ways, victim, other)),
            2 => ways.extend(others.map(|other| (Address::Node(victim), Address::Node(other)))),
            3 => ways.extend(others.map(|other| (Address::Node(other), Address::Node(victim)))),
            // Split the nodes into two halves.
            4 => {
                let mut shuffled = all.clone();
                self.rng.shuffle(&mut shuffled);
                let (one, other) = shuffled.split_at(all.len() / 2);
                one.iter().for_each(|a| other.iter().for_each(|b| both(&mut ways, *a, *b)));
            }
            // Cut random links in one direction.
            _ => {
                for (a, b) in all.iter().flat_map(|a| all.iter().map(move |b| (*a, *b))) {
                    if a != b && self.rng.chance(250) {
                        ways.insert((Address::Node(a), Address::Node(b)));
                    }
                }
            }
        }
        if kind < 4 && self.rng.chance(300) {
            ways.extend([(Address::Clients, Address::Node(victim)), (Address::Node(victim), Address::Clients)]);
        }
        let refuses = self.rng.chance(300);
        world.shared.net.note(&("cut", kind, victim, refuses, ways.len()), &[]);
        world.shared.net.cut(ways, refuses);
        self.heal_ms = Some(world.now_ms + self.rng.within(CUT_MS));
    }

    fn kill_one(&mut self, world: &mut World) {
        if let Some(victim) = self.victim(world, 450) {
            self.kill(world, victim);
        }
    }

    /// Simulates a simultaneous power failure of several or all nodes.
    fn kill_many(&mut self, world: &mut World) {
        let all = self.rng.chance(500);
        for place in 0..world.slots.len() {
            if all || self.rng.chance(500) {
                self.kill(world, place);
            }
        }
    }

    pub(crate) fn kill(&mut self, world: &mut World, place: usize) {
        let dead_ms = self.rng.within(DEAD_MS);
        let slot = &mut world.slots[place];
        if slot.process.is_some() {
            world.shared.net.note(&("kill", place, dead_ms), &[]);
            slot.kill(&world.shared.net);
            slot.restart_ms = Some(world.now_ms + dead_ms);
        }
    }

    /// Blocks incoming requests from other nodes. The victim can still send requests.
    pub(crate) fn close(&mut self, world: &World, victim: usize) {
        world.shared.net.note(&("close", victim), &[]);
        world.shared.net.close(BTreeSet::from([victim]));
    }

    /// Slows the links between nodes, which also starts the writer of large values.
    pub(crate) fn slow(&mut self, world: &World) {
        let bytes_per_ms = self.rng.within(SLOW_BYTES_PER_MS);
        world.shared.net.note(&("slow", bytes_per_ms), &[]);
        world.shared.net.set_slow(Some(bytes_per_ms));
    }

    /// All disks become slow.
    pub(crate) fn slow_disks(&mut self, world: &World, sync_ms: &RangeInclusive<u64>) {
        world.shared.net.note(&("slow disks", sync_ms), &[]);
        world.slots.iter().for_each(|slot| slot.slow_disk(Some(sync_ms.clone())));
    }

    /// Blocks the victim's disk for `hangs_ms`.
    pub(crate) fn hang(&mut self, world: &mut World, victim: usize, hangs_ms: u64) {
        world.shared.net.note(&("hang", victim, hangs_ms), &[]);
        world.slots[victim].hang(world.now_ms + hangs_ms);
    }

    pub(crate) fn pause(&mut self, world: &mut World, victim: usize, paused_ms: u64) {
        world.shared.net.note(&("pause", victim, paused_ms), &[]);
        world.slots[victim].resume_ms = Some(world.now_ms + paused_ms);
    }

    fn change_members(&mut self, world: &mut World) {
        if world.changing {
            return;
        }
        let members: Vec<_> = world.slots.iter().filter_map(|slot| Some((slot.id?, slot.place))).collect();
        let staying: Vec<_> =
            members.iter().copied().filter(|(_, place)| world.slots[*place].stop_ms.is_none()).collect();
        let free: Vec<_> = world.slots.iter().filter(|slot| slot.id.is_none()).map(|slot| slot.place).collect();
        let add = staying.len() <= MEMBERS_MIN || self.rng.chance(550);
        self.membership_changes += 1;
        if add && let Some(place) = self.rng.pick(&free) {
            world.shared.net.note(&("add", place), &[]);
            world.add_member(place);
        } else if !add && let Some((id, place)) = self.rng.pick(&staying) {
            world.shared.net.note(&("remove", id, place), &[]);
            world.remove_member(id, place);
        } else {
            self.membership_changes -= 1;
        }
    }
}
