//! The demo's main loop: three nodes, three mounts with a listener each, and keys to kill and restart nodes.

use std::{
    io::IsTerminal,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_runtime::open_files::{self, ConnectionLimits, DEFAULT_MAX_CLIENTS};
use autoradio_text::{MountName, sanitize};
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use crate::{
    DemoError, admin,
    audio_loop::{AudioFormat, AudioLoop},
    encoder::{Encoder, Progress},
    listener::{ListenerStats, listen},
    node::{DemoNode, NODES, check_ports, http_address},
    station::{self, Station},
    table::{Kill, StationRow, Table},
    tally::Tally,
    terminal::{Screen, draw, read_keys},
};

/// How often the table is redrawn and the origin is checked.
const TICK: Duration = Duration::from_millis(100);
/// Interval between status lines when there is no terminal.
const LINE_EVERY: Duration = Duration::from_secs(2);
/// The number of kills shown in the table.
const MAX_KILLS: usize = 8;

const KEYS: &str = "k kills the origin, r starts it again, d drains it, c makes a new link, q quits";

/// The encoders' mounts and their formats.
const MOUNTS: [(&str, AudioFormat); 2] = [("/demo.mp3", AudioFormat::Mp3), ("/demo.opus", AudioFormat::Opus)];

/// Runs the demo until `q` is pressed or `seconds` have passed. Without a terminal it prints status lines, kills the
/// origin after a third of the time, and restarts it after two thirds. The time counts from the station's start.
pub async fn run<N: DemoNode>(seconds: Option<u64>) -> Result<(), DemoError> {
    // Try to raise the open-file limit. The demo also works if the system grants less.
    open_files::raise(NODES as u64 * ConnectionLimits::files_wanted(DEFAULT_MAX_CLIENTS));
    let dir = tempfile::tempdir().map_err(DemoError::Folder)?;
    check_ports().await?;
    let mut demo = Demo::<N>::open(dir.path()).await?;
    let result = demo.play(seconds.map(Duration::from_secs)).await;
    let sum = demo.table().summary(demo.deaths);
    demo.close().await;
    println!("{}", sanitize::line(&sum));
    result
}

struct Demo<N> {
    members: Vec<N>,
    /// The nodes' indexes, in the order in which they take over the station. Encoders use the same order, so one kill
    /// hits all mounts. Listeners prefer the last node, so killing the origin does not disconnect them.
    order: Vec<usize>,
    station: Station,
    station_mount: MountName,
    /// The encoder and listener tasks. Dropping the set aborts them.
    tasks: JoinSet<()>,
    stats: Vec<(MountName, ListenerStats)>,
    kills: Vec<(Kill, Instant)>,
    /// Total number of kills, including those no longer shown.
    deaths: u32,
    drained: Option<usize>,
    /// The error of the last key command, if it failed.
    note: Option<String>,
    /// The latest login link for the console.
    console_link: String,
}

impl<N: DemoNode> Demo<N> {
    async fn open(dir: &std::path::Path) -> Result<Self, DemoError> {
        let mut demo = Self {
            members: (0..NODES).map(|index| N::new(index, dir)).collect(),
            order: (0..NODES).collect(),
            station: Station::new(),
            station_mount: mount_name(station::MOUNT)?,
            tasks: JoinSet::new(),
            stats: Vec::new(),
            kills: Vec::new(),
            deaths: 0,
            drained: None,
            note: None,
            console_link: String::new(),
        };
        demo.start_nodes().await?;
        let names = demo.members[0].playout_order(&demo.station_mount);
        demo.order.sort_by_key(|index| names.iter().position(|name| name == demo.members[*index].name()));
        for (mount, form) in MOUNTS {
            demo.put_on_air(mount_name(mount)?, AudioLoop::new(form)).await?;
        }
        let socket = demo.members[demo.listeners_node()].admin_socket().to_owned();
        demo.console_link = admin::console_link(&socket).await?;
        demo.tasks.spawn(demo.station.clone().run(socket, demo.listener_addresses()));
        Ok(demo)
    }

    fn listeners_node(&self) -> usize {
        self.order[NODES - 1]
    }

    fn listener_addresses(&self) -> Vec<SocketAddr> {
        self.order.iter().rev().copied().map(http_address).collect()
    }

    async fn put_on_air(&mut self, name: MountName, sound: AudioLoop) -> Result<(), DemoError> {
        let login = admin::create_mount(self.members[0].admin_socket(), &name).await?;
        let nodes = self.order.iter().copied().map(http_address).collect();
        let stats = ListenerStats::new(Tally::new(sound.clone()));
        let encoder = Encoder { sound, mount: name.to_string(), login, nodes, progress: Arc::new(Progress::default()) };
        self.tasks.spawn(encoder.run());
        self.tasks.spawn(listen(self.listener_addresses(), name.to_string(), stats.clone()));
        self.stats.push((name, stats));
        Ok(())
    }

    async fn play(&mut self, limit: Option<Duration>) -> Result<(), DemoError> {
        let on_terminal = std::io::stdout().is_terminal();
        let _screen = if on_terminal { Some(Screen::open()?) } else { None };
        let mut keys = if on_terminal { Some(read_keys()) } else { None };
        if !on_terminal {
            println!("{}\n{}", sanitize::line(&self.console_line()), self.play_line());
        }
        let mut began = Instant::now();
        let (mut printed, mut killed, mut restarted) = (None::<Instant>, false, false);
        while limit.is_none_or(|limit| began.elapsed() < limit) {
            if self.station.start.get().is_none() {
                began = Instant::now();
            }
            self.measure_gaps();
            if on_terminal {
                let mut lines = vec![self.play_line(), self.console_line(), KEYS.into(), String::new()];
                lines.extend(self.table().lines());
                lines.extend(self.note.iter().flat_map(|note| [String::new(), note.clone()]));
                draw(&lines).map_err(DemoError::Terminal)?;
            } else if printed.is_none_or(|at| at.elapsed() >= LINE_EVERY) {
                printed = Some(Instant::now());
                println!(
                    "{}",
                    sanitize::line(
                        &self.table().lines().into_iter().filter(|l| !l.is_empty()).collect::<Vec<_>>().join(" | ")
                    )
                );
            }
            if let (false, Some(limit)) = (on_terminal, limit) {
                if !killed && began.elapsed() >= limit / 3 {
                    killed = true;
                    self.kill_origin();
                } else if !restarted && began.elapsed() >= limit / 3 * 2 {
                    restarted = true;
                    self.start_nodes().await?;
                }
            }
            let key = match &mut keys {
                Some(keys) => timeout(TICK, keys.recv()).await.ok().flatten(),
                None => {
                    sleep(TICK).await;
                    None
                }
            };
            let done = match key {
                Some('k') => {
                    self.kill_origin();
                    Ok(())
                }
                Some('r') => self.start_nodes().await,
                Some('d') => self.drain().await,
                Some('c') => self.renew_console_link().await,
                Some('q') => break,
                _ => continue,
            };
            // Show the error and keep running, so that the user can restart the dead nodes.
            self.note = done.err().map(|error| error.to_string());
        }
        Ok(())
    }

    fn play_line(&self) -> String {
        let (url, music) = (format!("http://{}", http_address(self.listeners_node())), station::MOUNT);
        match self.station.start.get() {
            Some(Err(_)) => format!("Play {url}/demo.mp3 or {url}/demo.opus"),
            _ => format!("Play {url}{music} (music), /demo.mp3 or /demo.opus (a voice)"),
        }
    }

    fn console_line(&self) -> String {
        format!("Console (the link works once): {}", self.console_link)
    }

    async fn renew_console_link(&mut self) -> Result<(), DemoError> {
        self.console_link = admin::console_link(self.members[self.node_for_change()?].admin_socket()).await?;
        Ok(())
    }

    /// The node that receives a change. Without a majority nothing is sent, because the node's error would depend on
    /// whether it has noticed the deaths, and the change could still be applied after a restart.
    fn node_for_change(&self) -> Result<usize, DemoError> {
        let running = self.members.iter().filter(|member| member.is_running()).count();
        self.running_node().filter(|_| running > NODES / 2).ok_or(DemoError::NoMajority)
    }

    /// The index of any running node, preferably the listeners' node.
    fn running_node(&self) -> Option<usize> {
        self.order.iter().copied().rfind(|index| self.members[*index].is_running())
    }

    /// The index of the mount's origin node, as seen by a running node.
    fn origin(&self, mount: &MountName) -> Option<usize> {
        let name = self.members.get(self.running_node()?)?.origin(mount)?;
        self.members.iter().position(|member| member.name() == name)
    }

    /// The origin that the keys act on: the station's, or without a station that of the first encoder's mount.
    fn main_origin(&self) -> Option<usize> {
        let has_station = self.station.start.get().is_some_and(Result::is_ok);
        self.origin(if has_station { &self.station_mount } else { &self.stats.first()?.0 })
    }

    fn kill_origin(&mut self) {
        let Some(origin) = self.main_origin() else { return };
        let before = self.stats.iter().map(|(mount, stats)| (mount.to_string(), stats.counts().0)).collect();
        let Some(member) = self.members.get_mut(origin).filter(|member| member.is_running()) else { return };
        member.kill();
        self.deaths += 1;
        let kill = Kill { node: member.name().to_owned(), gap: None, before };
        self.kills.push((kill, Instant::now()));
        if self.kills.len() > MAX_KILLS {
            self.kills.remove(0);
        }
    }

    /// Records the failover time of each pending kill once the mount's origin is a running node again.
    fn measure_gaps(&mut self) {
        let lives = self.main_origin().and_then(|index| self.members.get(index)).is_some_and(N::is_running);
        if lives {
            for (kill, at) in self.kills.iter_mut().filter(|(kill, _)| kill.gap.is_none()) {
                kill.gap = Some(at.elapsed());
            }
        }
    }

    async fn start_nodes(&mut self) -> Result<(), DemoError> {
        let Some((first, others)) = self.members.split_first_mut() else { return Ok(()) };
        first.start(None).await?;
        for member in others {
            member.start(Some(first)).await?;
        }
        Ok(())
    }

    /// Drains the origin, or puts the drained node back into service.
    async fn drain(&mut self) -> Result<(), DemoError> {
        let (node, drains) = (self.node_for_change()?, self.drained.is_none());
        let Some(index) = self.drained.or_else(|| self.main_origin()) else { return Ok(()) };
        admin::set_drained(self.members[node].admin_socket(), self.members[index].name(), drains).await?;
        self.drained = drains.then_some(index);
        Ok(())
    }

    fn table(&self) -> Table {
        let mut table = Table::default();
        for (index, member) in self.members.iter().enumerate() {
            let state = if member.is_running() {
                let role = if member.is_leader() { "leader" } else { "running" };
                let drained = if self.drained == Some(index) { ", drained" } else { "" };
                let has_listener = self.stats.iter().any(|(_, stats)| stats.node() == Some(http_address(index)));
                let heard = if has_listener { ", has the listener" } else { "" };
                format!("http://{}  {role}{drained}{heard}", http_address(index))
            } else {
                "dead (press r to restart)".to_owned()
            };
            table.nodes.push((member.name().to_owned(), state));
        }
        let origin = |mount| {
            let member = self.members.get(self.origin(mount)?).filter(|member| member.is_running())?;
            Some(member.name().to_owned())
        };
        table.station = match self.station.start.get() {
            None => StationRow::Starting,
            Some(Err(error)) => StationRow::Missing(error.to_string()),
            Some(Ok(())) => {
                let (mount, (playback, connections)) = (&self.station_mount, self.station.listener.playback());
                let title = self.running_node().and_then(|index| self.members[index].title(mount)).unwrap_or_default();
                StationRow::OnAir { origin: origin(mount), title, playback, connections }
            }
        };
        for (mount, stats) in &self.stats {
            let (counts, connections) = stats.counts();
            table.mounts.push((mount.to_string(), origin(mount), counts, connections));
        }
        table.kills = self.kills.iter().map(|(kill, _)| kill.clone()).collect();
        table
    }

    async fn close(&mut self) {
        self.tasks.shutdown().await;
        for member in &mut self.members {
            member.stop().await;
        }
    }
}

fn mount_name(mount: &str) -> Result<MountName, DemoError> {
    MountName::parse(mount).map_err(|reason| DemoError::Admin(reason.into()))
}
