//! Nodes on a testbed, as an administrator starts them.

use std::{collections::BTreeMap, os::fd::OwnedFd, path::PathBuf, process::Stdio};

use autoradio_launcher::{DaemonHosting, Hosting, NodeView, PASS_STORED, daemon_options, deref_to, voters_among};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::{
    TIMEOUT,
    ask::split_output,
    clock::Clock,
    disk::Disk,
    service_manager::ServiceManager,
    testbed::{Host, Job, Testbed, program},
    wait_until,
};

/// Hosts each node in its own network namespace.
#[derive(Debug)]
pub struct Hosts {
    clocks: BTreeMap<usize, Clock>,
    managers: BTreeMap<usize, ServiceManager>,
    options: Vec<String>,
    before: Vec<Vec<String>>,
    versions: BTreeMap<usize, PathBuf>,
    /// The namespaces. The last field, so that it is dropped last.
    pub testbed: Testbed,
}

impl Hosting for Hosts {
    type Id = usize;
    type Node = Job;

    fn settled_leader(cluster: &autoradio_launcher::Cluster<Self>) -> Option<usize> {
        cluster.named_by_all(|n| Self::leader(cluster, n))
    }
}

impl DaemonHosting for Hosts {
    fn view(cluster: &autoradio_launcher::Cluster<Self>, n: usize) -> Option<NodeView<usize>> {
        let status = cluster.status(n);
        let reachable =
            status["nodes"].as_array()?.iter().filter(|node| node["state"] != "silent" && node["state"] != "unknown");
        // A node reports once per second.
        let report = |node: &Value| {
            Some((node["name"].as_str()?.strip_prefix("host")?.parse().ok()?, node["uptime_s"].as_u64()?))
        };
        let copies =
            |data: &Value| ["copies", "wanted_copies"].map(|name| data[name].as_u64().unwrap_or(0) as usize).into();
        Some(NodeView {
            revision: status["revision"].as_i64()?,
            has_quorum: status["quorum"] == true,
            reports: reachable.filter_map(report).collect(),
            copies: status["data"].as_array()?.iter().map(copies).collect(),
        })
    }
}

impl Hosts {
    /// The path of a program in the version that host `n` runs.
    #[must_use]
    pub fn program(&self, n: usize, name: &str) -> PathBuf {
        self.versions.get(&n).map_or_else(|| program(name), |folder| folder.join(name))
    }

    /// Runs a program on node `n`'s host, with the node's command prefix. Returns the exit code, standard output and
    /// standard error.
    #[must_use]
    pub fn exec(&self, n: usize, command: &[&str]) -> (i32, String, String) {
        let before: Vec<&str> = self.before[n - 1].iter().map(String::as_str).collect();
        split_output(&self.testbed.exec(Host::Node(n), &[&before[..], command].concat()))
    }

    /// A node's data folder.
    #[must_use]
    pub fn data_dir(&self, n: usize) -> PathBuf {
        self.testbed.folder(&format!("data{n}"))
    }

    /// A node's admin socket.
    #[must_use]
    pub fn socket(&self, n: usize) -> PathBuf {
        self.testbed.folder(&format!("run{n}")).join("admin.sock")
    }

    /// The node's log since its last start.
    #[must_use]
    pub fn log(&self, n: usize) -> String {
        self.testbed.log(&format!("node{n}.log"))
    }

    /// Waits until the node's log contains `text`.
    pub fn wait_log(&self, n: usize, text: &str) {
        wait_until(&format!("{text:?} in node {n}'s log"), TIMEOUT, || self.log(n).contains(text).then_some(()));
    }
}

/// A cluster on a testbed. It also has the methods of [`Hosts`].
#[derive(Debug)]
pub struct Cluster {
    // The disks are dropped first, because a node that writes to a frozen disk cannot exit.
    disks: BTreeMap<usize, Disk>,
    nodes: autoradio_launcher::Cluster<Hosts>,
}

deref_to!(Cluster, nodes: autoradio_launcher::Cluster<Hosts>);

impl Cluster {
    /// Creates the hosts, and a cluster of all of them with [`Cluster::form`].
    #[must_use]
    pub fn up(hosts: usize) -> Self {
        Self::up_with(hosts, &["--icecast", "off"])
    }

    /// Like [`Cluster::up`], but starts the nodes with `options` instead of `--icecast off`.
    #[must_use]
    pub fn up_with(hosts: usize, options: &[&str]) -> Self {
        let mut cluster = Self::idle(hosts, options);
        cluster.form(hosts);
        cluster
    }

    /// Runs `init` on host 1 and `join` on hosts 2 to `hosts`, and waits until the cluster has all its voters.
    pub fn form(&mut self, hosts: usize) {
        self.init();
        (2..=hosts).for_each(|n| self.join(n));
        self.wait_voters(1, voters_among(hosts));
    }

    /// Creates the hosts without starting any node.
    #[must_use]
    pub fn idle(hosts: usize, options: &[&str]) -> Self {
        let hosts = Hosts {
            clocks: BTreeMap::new(),
            managers: BTreeMap::new(),
            options: options.iter().map(|&o| o.to_owned()).collect(),
            before: vec![Vec::new(); hosts],
            versions: BTreeMap::new(),
            testbed: Testbed::up(hosts),
        };
        Self { disks: BTreeMap::new(), nodes: autoradio_launcher::Cluster::new(hosts) }
    }

    /// Sets a prefix for every command run for node `n`, such as a wrapper program or `env` with variables.
    pub fn set_command_prefix(&mut self, n: usize, words: Vec<String>) {
        self.before[n - 1] = words;
    }

    /// Makes host `n` run the programs in `folder` from now on. `None` selects the current build.
    pub fn install(&mut self, n: usize, folder: Option<PathBuf>) {
        self.versions.remove(&n);
        self.versions.extend(folder.map(|folder| (n, folder)));
    }

    /// Gives node `n`, which does not run yet, a disk that can be frozen.
    ///
    /// # Errors
    /// If this machine cannot mount a loop device.
    pub fn give_disk(&mut self, n: usize) -> Result<(), String> {
        let file = self.testbed.folder("disks").join(format!("disk{n}"));
        let disk = Disk::mount(&file, &self.data_dir(n))?;
        self.disks.insert(n, disk);
        Ok(())
    }

    /// Gives node `n`, which does not run yet, a clock that can be set.
    ///
    /// # Errors
    /// If libfaketime is missing.
    pub fn give_clock(&mut self, n: usize) -> Result<(), String> {
        let clock = Clock::new(self.testbed.folder("clocks").join(format!("clock{n}")))?;
        self.before[n - 1].extend(clock.command_prefix());
        self.clocks.insert(n, clock);
        Ok(())
    }

    /// Blocks all writes to the disk from [`Cluster::give_disk`]. The node cannot even be killed until
    /// [`Cluster::thaw`].
    pub fn freeze(&self, n: usize) {
        self.disks.get(&n).expect("the node was given a disk").freeze();
    }

    /// Unblocks writes to node `n`'s disk.
    pub fn thaw(&self, n: usize) {
        self.disks.get(&n).expect("the node was given a disk").thaw();
    }

    /// Sets the offset of the clock from [`Cluster::give_clock`]: `+80d` is 80 days ahead, and `+0` is the real time.
    pub fn set_clock(&self, n: usize, offset: &str) {
        self.clocks.get(&n).expect("the node was given a clock").set(offset);
    }

    /// Runs `autoradio-node init` on host 1.
    pub fn init(&mut self) {
        self.start(1, &["init"]);
        self.wait_log(1, "created");
    }

    /// Joins host `n` to host 1 with a new token.
    pub fn join(&mut self, n: usize) {
        let token = self.token_file(1, &format!("token{n}"));
        self.start(n, &["join", "host1", "--token-file", token.to_str().expect("the path is UTF-8")]);
        self.wait_log(n, "joined in");
    }

    /// Waits until node `n` reports this number of voters.
    pub fn wait_voters(&self, n: usize, voters: usize) {
        wait_until(&format!("{voters} voters"), TIMEOUT, || {
            (self.status(n)["voters"].as_u64() == Some(voters as u64)).then_some(())
        });
    }

    fn line(&self, n: usize, verb: &[&str]) -> Vec<String> {
        let ip = Host::Node(n).ip();
        // Pass the domain only to `init`. Other nodes and later starts get it from the cluster.
        let domain = if verb == ["init"] { " --domain=radio.test" } else { "" };
        let supported = self.supported_options(n);
        let defaults = format!(
            "--peer-ip={ip} --public-ip={ip} --max-clients=5000 \
             --listen-client-urls=http://127.0.0.1:2379,http://{ip}:2379{domain}{supported}"
        );
        let mut line = vec![self.program(n, "autoradio-node").display().to_string()];
        line.extend(verb.iter().map(|&word| word.to_owned()));
        line.extend(daemon_options(&format!("host{n}"), &self.data_dir(n), &self.socket(n), &defaults, &self.options));
        line
    }

    /// The options of the tests that node `n`'s version has, each after a space.
    fn supported_options(&self, n: usize) -> String {
        let help =
            |folder: &PathBuf| self.exec(n, &[&folder.join("autoradio-node").display().to_string(), "run", "--help"]).1;
        let help = self.versions.get(&n).map(help);
        let options = [(" --liquidsoap", "off".to_owned()), (" --trusted-networks", Host::Client.ip())].into_iter();
        let supported = options.filter(|(name, _)| help.as_ref().is_none_or(|help| help.contains(name)));
        Vec::from_iter(supported.map(|(name, value)| format!("{name}={value}"))).concat()
    }

    /// Starts node `n` with a subcommand and a new log file.
    pub fn start(&mut self, n: usize, verb: &[&str]) {
        self.start_wrapped(n, &[], verb, Stdio::null());
    }

    fn start_wrapped(&mut self, n: usize, wrapper: &[String], verb: &[&str], input: Stdio) {
        assert!(self.handle_mut(n).is_none(), "node {n} runs already");
        let line = [&self.before[n - 1][..], wrapper, &self.line(n, verb)[..]].concat();
        let line: Vec<&str> = line.iter().map(String::as_str).collect();
        self.nodes.insert(n, self.testbed.spawn_with_input(Host::Node(n), &format!("node{n}.log"), &line, input));
    }

    /// Gives node `n`, which does not run yet, a notify socket and a descriptor store, as systemd does.
    pub fn supervise(&mut self, n: usize) {
        let path = self.socket(n).with_file_name("notify");
        self.managers.insert(n, ServiceManager::listen(&path));
        self.before[n - 1].extend(["env".to_owned(), format!("NOTIFY_SOCKET={}", path.display())]);
    }

    /// Sends a supervised node the restart signal and waits for its exit. Returns the descriptor that holds its connections.
    pub fn hand_over(&mut self, n: usize) -> OwnedFd {
        let pid = Pid::from_raw(self.pid(n).cast_signed()).expect("a process id");
        kill_process(pid, Signal::USR2).expect("the node runs");
        assert_eq!(self.wait_exit(n), 0, "the exit code of node {n}");
        self.managers.get_mut(&n).expect("the node is supervised").take_stored()
    }

    /// Starts node `n` with the descriptor that its previous process stored.
    pub fn take_over(&mut self, n: usize, stored: OwnedFd) {
        let script = format!(r#"{PASS_STORED}; exec "$@""#);
        self.start_wrapped(n, &["bash", "-c", &script, "bash"].map(str::to_owned), &["run"], stored.into());
    }

    /// Restarts a stopped node with `run`.
    pub fn restart(&mut self, n: usize) {
        self.start(n, &["run"]);
    }

    /// Runs `autoradio-node join` on host `n`, whose daemon is running but belongs to no cluster. Returns the output.
    #[must_use]
    pub fn rejoin(&self, n: usize, at: usize) -> String {
        let (token, host) = (self.token_file(at, &format!("again{n}")), format!("host{at}"));
        let line = self.line(n, &["join", &host, "--token-file", token.to_str().expect("the path is UTF-8")]);
        let line: Vec<&str> = line.iter().map(String::as_str).collect();
        let (code, out, err) = self.exec(n, &line);
        assert_eq!(code, 0, "join {host} on host{n}: {out}{err}");
        out
    }

    /// The process id of a running node.
    #[must_use]
    pub fn pid(&self, n: usize) -> u32 {
        self.handle(n).pid()
    }

    /// Whether the node is still running.
    pub fn is_running(&mut self, n: usize) -> bool {
        self.handle_mut(n).is_some_and(Job::running)
    }

    /// Kills node `n` with `SIGKILL`.
    pub fn kill(&mut self, n: usize) {
        self.remove(n).kill();
    }

    /// Sends `SIGTERM`, waits for the node to exit, and returns its exit code.
    pub fn terminate(&mut self, n: usize) -> i32 {
        self.signal(n, "-TERM");
        self.wait_exit(n)
    }

    /// Waits for the node to exit, and returns its exit code.
    pub fn wait_exit(&mut self, n: usize) -> i32 {
        self.remove(n).wait_exit(TIMEOUT)
    }

    /// Pauses the node with `SIGSTOP`.
    pub fn pause(&self, n: usize) {
        self.signal(n, "-STOP");
    }

    /// Resumes the node with `SIGCONT`.
    pub fn resume(&self, n: usize) {
        self.signal(n, "-CONT");
    }

    /// Signals node `n`, unless it has been stopped. A test may kill a paused node before it resumes it.
    fn signal(&self, n: usize, signal: &str) {
        self.running_ids().filter(|id| *id == n).for_each(|n| self.handle(n).signal(signal));
    }

    /// Kills all nodes at once with `SIGKILL`.
    pub fn kill_all(&mut self) {
        let running: Vec<_> = self.running_ids().collect();
        let jobs: Vec<_> = running.into_iter().map(|n| self.remove(n)).collect();
        jobs.iter().for_each(|job| job.signal("-KILL"));
    }
}
