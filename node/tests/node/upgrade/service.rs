//! Runs the daemon as a service. The test provides systemd's notify socket and file descriptor store.

use std::{
    io::IoSliceMut,
    mem::MaybeUninit,
    net::SocketAddr,
    os::{fd::OwnedFd, unix::net::UnixDatagram},
    process::{Child, Command, Stdio},
};

use rustix::{
    net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg},
    process::{Pid, Signal, kill_process},
};
use tempfile::TempDir;

use crate::support::free_addr;

/// A daemon under the test's supervision. Dropping it kills the process.
pub(super) struct Service {
    pub(super) http: SocketAddr,
    pub(super) rtmp: SocketAddr,
    pub(super) clients: SocketAddr,
    pub(super) stored: Option<OwnedFd>,
    /// All notifications that the daemon has sent.
    pub(super) notifications: String,
    options: Vec<String>,
    notify: UnixDatagram,
    child: Option<Child>,
    dir: TempDir,
}

impl Service {
    /// Starts `count` daemons as one cluster.
    pub(super) fn cluster(count: usize) -> Vec<Self> {
        let peers: Vec<_> = (0..count).map(|index| (format!("n{index}"), format!("http://{}", free_addr()))).collect();
        let all = peers.iter().map(|(name, url)| format!("{name}={url}")).collect::<Vec<_>>().join(",");
        peers.iter().map(|(name, url)| Self::new(name, url, &all)).collect()
    }

    fn new(name: &str, peer_url: &str, all: &str) -> Self {
        let (dir, http, clients) = (tempfile::tempdir().expect("a folder"), free_addr(), free_addr());
        let notify = UnixDatagram::bind(dir.path().join("notify")).expect("a socket");
        let rtmp = free_addr();
        let options = format!(
            "run --name={name} --icecast=off --liquidsoap=off --public-ip=127.0.0.1 --http-listen={http} \
             --dns-listen=127.0.0.1:0 --listen-client-urls=http://{clients} --listen-peer-urls={peer_url} \
             --initial-advertise-peer-urls={peer_url} --initial-cluster={all} --rtmp-listen={rtmp}"
        );
        let options = options.split(' ').map(str::to_owned).collect();
        let mut service =
            Self { http, rtmp, clients, stored: None, notifications: String::new(), options, notify, child: None, dir };
        service.start();
        service
    }

    /// Starts a process, and passes it the stored descriptor if there is one.
    pub(super) fn start(&mut self) {
        let passed = "exec 3<&0 </dev/null; export LISTEN_PID=$$ LISTEN_FDS=1 LISTEN_FDNAMES=handover;";
        let (first, input) = match &self.stored {
            Some(stored) => (passed, stored.try_clone().expect("a duplicate").into()),
            None => ("", Stdio::null()),
        };
        let (mut program, dir) = (Command::new("sh"), self.dir.path());
        program.args(["-c", &format!("{first} exec \"$0\" \"$@\""), env!("CARGO_BIN_EXE_autoradio-node")]);
        program
            .args(&self.options)
            .arg("--data-dir")
            .arg(dir.join("data"))
            .arg("--admin-socket")
            .arg(dir.join("admin"));
        program.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        program.env("AUTORADIO_ENVIRONMENT_FILES", "none").env("NOTIFY_SOCKET", dir.join("notify"));
        self.child = Some(program.stdin(input).spawn().expect("it starts"));
    }

    pub(super) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(self.child.as_ref().expect("it was started")), signal).expect("it runs");
    }

    /// Reads pending notifications, and returns whether the process has exited. Panics if it exited with an error.
    pub(super) fn has_ended(&mut self) -> bool {
        let status = self.child.as_mut().and_then(|child| child.try_wait().expect("it is our child"));
        while self.read_notification() {}
        status.inspect(|status| assert!(status.success(), "{status}")).is_some()
    }

    fn read_notification(&mut self) -> bool {
        let (mut text, mut space) = ([0; 4096], [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))]);
        let (mut control, flags) =
            (RecvAncillaryBuffer::new(&mut space), RecvFlags::DONTWAIT | RecvFlags::CMSG_CLOEXEC);
        let Ok(received) = recvmsg(&self.notify, &mut [IoSliceMut::new(&mut text)], &mut control, flags) else {
            return false;
        };
        let text = String::from_utf8_lossy(&text[..received.bytes]);
        match (&*text, control.drain().next()) {
            ("FDSTORE=1\nFDNAME=handover\nFDPOLL=0\n", Some(RecvAncillaryMessage::ScmRights(mut sent))) => {
                self.stored = sent.next()
            }
            ("FDSTOREREMOVE=1\nFDNAME=handover\n", _) => self.stored = None,
            _ => {}
        }
        self.notifications.push_str(&text);
        true
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            let _gone = (child.kill(), child.wait());
        }
    }
}
