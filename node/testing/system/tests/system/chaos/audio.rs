//! Injects faults into distant nodes that are on air, and checks what their listeners notice. The faults and the
//! excused symptoms follow the audio simulator. The checks depend on real time, so `scripts/test` runs them only in its
//! part `timing`.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    net::SocketAddr,
    thread::sleep,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use autoradio_system::{
    Cluster, Host, Job, Link, NumberedListener, ReconnectingSource, Symptom, TIMEOUT, program, raise_priority,
    wait_until,
};
use fastrand::Rng;

use super::{SECONDS, number_from, seed};
use crate::programmes::{credentials, mount};

/// This mount has the fallback silence, and a DJ above a standby source.
const SHOW: &str = "/show";
/// This mount has no fallback. Its encoder connects through `radioctl send`.
const SENT: &str = "/sent";
const DJ: char = 'D';
const STANDBY: char = 'A';
const SENDER: char = 'S';
const SENDER_ADDRESS: &str = "127.0.0.1:8000";

/// The time after a fault in which everything must heal.
const HEALING: Duration = Duration::from_secs(22);
/// How long a new listener plays before it is checked.
const JOIN: Duration = Duration::from_secs(6);
/// A healed listener's buffer holds at least this much: the burst of 5 s, less a tolerance of 2 s.
const BUFFER_MIN: Duration = Duration::from_secs(3);
/// A healed listener plays at most this far behind: the burst, the tolerance, and the second between two writes.
const DELAY_MAX: Duration = Duration::from_secs(8);
/// A listener with less audio than this has nothing left to lose.
const NEARLY_DRY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Kill(usize),
    PowerCut(usize),
    /// A restart with hand-over.
    Restart(usize),
    Pause(usize),
    Partition(usize),
    /// Several short partitions.
    Flap(usize),
    /// The source with this tag holds back its audio, and then sends it.
    Stall(char),
}

/// One fault of each kind, in random order.
fn round_of_faults(rng: &mut Rng, nodes: usize) -> Vec<Fault> {
    let kinds = [Fault::Kill, Fault::PowerCut, Fault::Restart, Fault::Pause, Fault::Partition, Fault::Flap];
    let mut faults = Vec::from(kinds.map(|kind| kind(rng.usize(1..=nodes))));
    faults.push(Fault::Stall(if rng.bool() { DJ } else { SENDER }));
    rng.shuffle(&mut faults);
    faults
}

/// A cluster on air, with a listener for each node and mount.
struct Station {
    // The clients are dropped before their hosts.
    listeners: BTreeMap<(usize, &'static str), NumberedListener>,
    sources: BTreeMap<char, ReconnectingSource>,
    sender: Job,
    cluster: Cluster,
    nodes: usize,
    findings: Vec<String>,
}

impl Station {
    fn start(nodes: usize, link: Link) -> Self {
        let mut cluster = Cluster::idle(nodes, &["--icecast", "off"]);
        (1..=nodes).for_each(|n| cluster.supervise(n));
        cluster.form(nodes);
        (1..=nodes).for_each(|n| cluster.testbed.delay(Host::Node(n), link));
        cluster.testbed.enter(Host::Client);

        let (show, sent) = (mount(&cluster, SHOW, &["--fallback", "silence"]), mount(&cluster, SENT, &[]));
        let dj = cluster.json(1, &["dj", "create", SHOW, "anna", "--priority", "10"]);
        let dj = credentials(SHOW, "anna", &dj["dj"]["password"]);
        let (password, radioctl) = (format!("AUTORADIO_PASSWORD={}", sent.password), program("radioctl"));
        let radioctl = radioctl.to_str().expect("the path is UTF-8");
        let send = ["env", &password, radioctl, "send", SENT, "--to", "host1", "--listen", SENDER_ADDRESS];
        let sender = cluster.testbed.spawn(Host::Client, "send.log", &send);

        let parse = |address: &str| address.parse::<SocketAddr>().expect("an address");
        let addresses = Vec::from_iter((1..=nodes).map(|n| parse(&format!("{}:80", Host::Node(n).ip()))));
        let sources = [
            (STANDBY, show, addresses.clone()),
            (DJ, dj, addresses.into_iter().rev().collect()),
            (SENDER, sent, vec![parse(SENDER_ADDRESS)]),
        ];
        let sources =
            BTreeMap::from(sources.map(|(tag, login, to)| (tag, ReconnectingSource::start(to, &login, tag as u8))));
        wait_until("all sources are connected", TIMEOUT, || {
            sources.values().try_for_each(|it| it.connected_at().map(drop))
        });
        Self { listeners: BTreeMap::new(), sources, sender, cluster, nodes, findings: Vec::new() }
    }

    /// Prints an event with its time of day in UTC, as in the nodes' logs. Returns the line.
    fn log(&self, at: Instant, event: &str) -> String {
        let ms = (SystemTime::now() - at.elapsed()).duration_since(UNIX_EPOCH).expect("after 1970").as_millis();
        let (hour, minute, second) = (ms / 3_600_000 % 24, ms / 60_000 % 60, ms / 1_000 % 60);
        let line = format!("{hour:02}:{minute:02}:{second:02}.{:03} {} nodes: {event}", ms % 1_000, self.nodes);
        println!("{line}");
        line
    }

    fn report(&mut self, at: Instant, finding: &str) {
        self.findings.push(self.log(at, &format!("FINDING: {finding}")));
    }

    /// Injects a fault, and returns when it has ended.
    fn inject(&mut self, fault: Fault, rng: &mut Rng) {
        let length_ms = if rng.bool() { rng.u64(300..4_000) } else { rng.u64(4_000..20_000) };
        let wait = |ms: u64| sleep(Duration::from_millis(ms));
        let network = |cluster: &Cluster, verb: &str, n: usize| drop(cluster.testbed.script(&[verb, &n.to_string()]));
        self.log(Instant::now(), &format!("{fault:?} begins"));
        match fault {
            Fault::Kill(n) | Fault::PowerCut(n) => {
                if fault == Fault::PowerCut(n) {
                    network(&self.cluster, "unplug", n);
                }
                self.cluster.kill(n);
                wait(length_ms);
                network(&self.cluster, "heal", n);
                self.cluster.restart(n);
            }
            Fault::Restart(n) => {
                let connections = self.cluster.hand_over(n);
                self.cluster.take_over(n, connections);
            }
            Fault::Pause(n) => {
                self.cluster.pause(n);
                wait(length_ms);
                self.cluster.resume(n);
            }
            Fault::Partition(n) => {
                network(&self.cluster, "cut", n);
                wait(length_ms);
                network(&self.cluster, "heal", n);
            }
            Fault::Flap(n) => {
                for _ in 0..rng.u8(2..6) {
                    wait(rng.u64(200..4_000));
                    self.log(Instant::now(), "cut");
                    network(&self.cluster, "cut", n);
                    wait(rng.u64(200..7_000));
                    network(&self.cluster, "heal", n);
                    self.log(Instant::now(), "healed");
                }
            }
            Fault::Stall(tag) => {
                self.sources[&tag].set_stalled(true);
                wait(length_ms);
                self.sources[&tag].set_stalled(false);
            }
        }
        self.log(Instant::now(), &format!("{fault:?} ends"));
    }

    /// Whether `docs/operating/failover.md` or `docs/streaming/` admits the symptom. `began` is when the fault began.
    fn excuses(&self, fault: Fault, began: Instant, (node, mount): (usize, &str), symptom: Symptom) -> bool {
        let may_lack_audio = mount == SENT && fault != Fault::Stall(DJ);
        match symptom {
            Symptom::Dry(_) => fault == Fault::Pause(node) || may_lack_audio,
            Symptom::Disconnected(buffered) => fault == Fault::Kill(node) || (may_lack_audio && buffered < NEARLY_DRY),
            // An encoder loses audio when it reconnects. No node's fault may disconnect the sender's encoder.
            Symptom::Lost(tag, _) => {
                (tag != SENDER || fault == Fault::Stall(SENDER))
                    && self.sources.get(&tag).is_some_and(|source| source.connected_at().is_none_or(|at| at > began))
            }
            Symptom::Repeated(..) => false,
        }
    }

    /// `dry_time` is how long the listener's buffer has been empty since the fault began.
    fn check_healed(&self, mount: &str, listener: &NumberedListener, dry_time: Duration) -> Result<(), String> {
        let best = if mount == SHOW { DJ } else { SENDER };
        let (run, (at, buffered)) = listener.runs().pop().zip(listener.buffered()).ok_or("no audio")?;
        if char::from(run.tag) != best {
            return Err(format!("wrong source: {:?} instead of {best:?}", char::from(run.tag)));
        }
        let delay = self.sources[&best].age_of(run.last) + buffered.saturating_sub(at.elapsed());
        // Without a fallback, the sender delivers all delayed audio, so a player stays behind by its dry time.
        if delay > DELAY_MAX + if mount == SENT { dry_time } else { Duration::ZERO } {
            return Err(format!("lasting delay: it plays {delay:?} behind the source"));
        }
        if mount == SHOW && buffered < BUFFER_MIN {
            return Err(format!("drained buffer: it has only {buffered:?}"));
        }
        Ok(())
    }

    /// Connects the listeners that are missing, and lets them play.
    fn add_listeners(&mut self) {
        for (node, mount) in (1..=self.nodes).flat_map(|node| [(node, SHOW), (node, SENT)]) {
            let Entry::Vacant(entry) = self.listeners.entry((node, mount)) else { continue };
            match NumberedListener::try_start(Host::Node(node), &format!("/_stream{mount}")) {
                Ok(listener) => _ = entry.insert(listener),
                Err(error) => self.report(Instant::now(), &format!("host{node}{mount} rejects a listener: {error}")),
            }
        }
        sleep(JOIN);
    }

    /// Judges the symptoms since the last call, and removes the listeners that are disconnected. `dry` adds up how
    /// long each listener's buffer has been empty since the fault began.
    fn check_symptoms(&mut self, fault: Fault, began: Instant, dry: &mut BTreeMap<(usize, &str), Duration>) {
        let symptoms = self.listeners.iter().flat_map(|(key, it)| it.take_symptoms().into_iter().map(|it| (*key, it)));
        for (key @ (node, mount), (at, symptom)) in Vec::from_iter(symptoms) {
            // A player that ran dry skips the backlog.
            let has_skipped = matches!(symptom, Symptom::Lost(..)) && dry.contains_key(&key);
            if at >= began && (has_skipped || self.excuses(fault, began, key, symptom)) {
                self.log(at, &format!("host{node}{mount}: {symptom:?}, which the manual admits"));
            } else {
                self.report(at, &format!("host{node}{mount} after {fault:?}: {symptom:?}"));
            }
            match symptom {
                Symptom::Dry(length) => *dry.entry(key).or_default() += length,
                Symptom::Disconnected(_) => drop(self.listeners.remove(&key)),
                Symptom::Lost(..) | Symptom::Repeated(..) => {}
            }
        }
    }

    /// Injects a fault, gives the cluster time to heal, and checks the listeners.
    fn run_episode(&mut self, fault: Fault, rng: &mut Rng) {
        let (began, mut dry) = (Instant::now(), BTreeMap::new());
        self.check_symptoms(fault, began, &mut dry);
        // The host's kernel survives a simulated power cut, and would send these listeners its old data afterwards.
        self.listeners.retain(|(node, _), _| fault != Fault::PowerCut(*node));
        self.inject(fault, rng);
        sleep(HEALING - JOIN);
        self.check_symptoms(fault, began, &mut dry);
        self.add_listeners();
        self.check_symptoms(fault, began, &mut dry);

        let mut problems = Vec::from_iter(self.listeners.iter().filter_map(|((node, mount), listener)| {
            self.check_healed(mount, listener, dry.get(&(*node, *mount)).copied().unwrap_or_default())
                .err()
                .map(|problem| format!("host{node}{mount} after {fault:?}: {problem}"))
        }));
        let absent = self.sources.iter().filter(|(_, source)| source.connected_at().is_none());
        problems.extend(absent.map(|(tag, _)| format!("source {tag} is not connected after {fault:?}")));
        problems.iter().for_each(|problem| self.report(Instant::now(), problem));
        assert!(self.sender.running(), "radioctl send has exited after {fault:?}");
        (1..=self.nodes).for_each(|n| assert!(self.cluster.is_running(n), "host{n} has exited after {fault:?}"));

        // Without a fallback nothing refills a buffer, so such a listener could not show the next fault's losses.
        self.listeners.retain(|key, _| key.1 != SENT || !dry.contains_key(key));
        if self.listeners.len() < 2 * self.nodes {
            self.add_listeners();
        }
    }
}

fn run(nodes: usize, link: Link) {
    raise_priority();
    let (seed, length) = (seed(), Duration::from_secs(number_from("AUTORADIO_CHAOS_SECONDS").unwrap_or(SECONDS)));
    let (mut rng, mut station) = (Rng::with_seed(seed), Station::start(nodes, link));
    // The first listeners need a full burst.
    sleep(JOIN);
    station.add_listeners();
    let (began, mut fault_rng) = (Instant::now(), rng.fork());
    let faults = std::iter::repeat_with(|| round_of_faults(&mut rng, nodes)).flatten();
    let mut count = 0;
    for fault in faults.take_while(|_| began.elapsed() < length) {
        station.run_episode(fault, &mut fault_rng);
        count += 1;
    }
    station.log(Instant::now(), &format!("{count} faults, {} findings", station.findings.len()));
    assert!(count > 0 && station.findings.is_empty(), "seed {seed}:\n{}", station.findings.join("\n"));
}

#[test]
#[ignore = "needs root and network namespaces"]
fn two_nodes_120_ms_apart_stay_on_air() {
    run(2, Link { rtt_ms: 120, ..Link::default() });
}

#[test]
#[ignore = "needs root and network namespaces"]
fn three_nodes_80_ms_apart_with_loss_stay_on_air() {
    run(3, Link { rtt_ms: 80, loss_percent: 1.0, ..Link::default() });
}
