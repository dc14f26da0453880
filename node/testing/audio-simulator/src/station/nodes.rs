//! Starts the daemons as systemd would, and runs `radioctl`.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    fs::{self, File},
    io::ErrorKind,
    os::{fd::OwnedFd, unix::net::UnixDatagram},
    path::PathBuf,
    process::{Command, Stdio},
};

use crate::machine::{
    Machines,
    links::{Host, ip},
    protocol,
};

/// The name of a `radioctl` command's process, and of the file with its output.
pub(crate) const RADIOCTL: &str = "radioctl";
pub(crate) const TOKEN_FILE: &str = "join-token";

pub(crate) fn name(node: Host) -> String {
    format!("n{node}")
}

/// The path is relative to the run's folder, so that the logs are the same in every run.
fn admin_socket(node: Host) -> String {
    format!("./{}.admin", name(node))
}

/// The service manager of all nodes.
pub(crate) struct Nodes {
    count: Host,
    programs: PathBuf,
    log_level: String,
    /// Whether the nodes transcode with ffmpeg.
    pub(crate) transcodes: bool,
    notifications: BTreeMap<Host, UnixDatagram>,
}

impl Nodes {
    pub(crate) fn new(count: Host, programs: PathBuf, log_level: String) -> Self {
        Self { count, programs, log_level, transcodes: false, notifications: BTreeMap::new() }
    }

    /// A command without the settings of the machine that runs the simulation.
    pub(crate) fn command(&self, program: &str, arguments: &str) -> Command {
        let mut command = Command::new(self.programs.join(program));
        command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path))).env("TZ", "UTC");
        command.args(arguments.split_whitespace()).stdout(Stdio::null());
        command
    }

    /// Starts a node, with the connections that its previous process handed over.
    pub(crate) fn start(&mut self, machines: &mut Machines, node: Host) -> anyhow::Result<()> {
        let (name, address, stored) = (name(node), ip(node), self.take_stored(node)?);
        let members: Vec<_> = (1..=self.count).map(|node| format!("n{node}=http://{}:2380", ip(node))).collect();
        let arguments = format!(
            "run --name {name} --data-dir {name} --domain radio.test --public-ip {address} --peer-ip {address} \
             --initial-cluster {} --listen-peer-urls http://{address}:2380 --initial-advertise-peer-urls \
             http://{address}:2380 --http-listen {address}:80 --https-listen none --dns-listen none --admin-socket {} \
             --trusted-networks {address} --icecast off --liquidsoap off --max-clients 1000 --bwlimit 1000 \
             --log-level {} {}",
            members.join(","),
            admin_socket(node),
            self.log_level,
            if self.transcodes { "--transcoder ffmpeg" } else { "" }
        );
        let socket = machines.folder.join(format!("{name}.notify"));
        if let Entry::Vacant(entry) = self.notifications.entry(node) {
            let bound = UnixDatagram::bind(&socket)?;
            bound.set_nonblocking(true)?;
            entry.insert(bound);
        }
        machines.start(&name, node, self.command("autoradio-node", &arguments).env("NOTIFY_SOCKET", socket), stored)
    }

    /// Reads a node's notifications, and returns the descriptor that it stored last. The socket holds only ten of them.
    pub(crate) fn take_stored(&self, node: Host) -> anyhow::Result<Option<OwnedFd>> {
        let mut stored = None;
        while let Some(socket) = self.notifications.get(&node) {
            match protocol::receive(socket) {
                Ok(message) => stored = message.and_then(|(_, descriptor)| descriptor).or(stored),
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) => return Err(error.into()),
            }
        }
        Ok(stored)
    }

    /// A `radioctl` command that reaches its node through the simulated network.
    pub(crate) fn radioctl(&self, arguments: &[&str]) -> Command {
        let mut command = self.command(RADIOCTL, "--server 127.0.0.1 -o json");
        command.args(arguments);
        command
    }

    /// The command with which a node leaves the cluster. It needs the admin socket, as joining does.
    pub(crate) fn leave(&self, node: Host) -> Command {
        self.command(RADIOCTL, &format!("--socket {} node leave --yes", admin_socket(node)))
    }

    /// The command with which a node that has left joins through the next node.
    pub(crate) fn join(&self, node: Host) -> Command {
        let (member, socket) = (ip(node % self.count + 1), admin_socket(node));
        let own = format!("--name {0} --data-dir {0} --peer-ip {1} --public-ip {1}", name(node), ip(node));
        self.command(
            "autoradio-node",
            &format!("join {member} --token-file {TOKEN_FILE} --admin-socket {socket} {own}"),
        )
    }

    /// The command that prints the token for [`Self::join`], and the node on which it runs.
    pub(crate) fn create_token(&self, joiner: Host) -> (Command, Host) {
        let member = joiner % self.count + 1;
        (self.command(RADIOCTL, &format!("--socket {} token create", admin_socket(member))), member)
    }

    pub(crate) fn start_radioctl(&self, machines: &mut Machines, node: Host, arguments: &[&str]) -> anyhow::Result<()> {
        let output = File::create(machines.folder.join(RADIOCTL))?;
        machines.start(RADIOCTL, node, self.radioctl(arguments).stdout(output), None)
    }

    pub(crate) fn radioctl_output(machines: &Machines) -> std::io::Result<Vec<u8>> {
        fs::read(machines.folder.join(RADIOCTL))
    }
}
