//! Runs the daemon as a service. The test provides systemd's notify socket and file descriptor store.

use std::{
    net::SocketAddr,
    os::{fd::OwnedFd, unix::net::UnixDatagram},
};

use autoradio_launcher::{LoopbackNode, PASS_STORED, Process, free_addr, receive};
use autoradio_proto::{
    admin::{CreateMountRequest, MountSettings, admin_client::AdminClient},
    keep::keep_client::KeepClient,
};
use rustix::process::Signal;
use tonic::transport::{Channel, Endpoint};

use crate::support::NODE;

/// A daemon under the test's supervision. Dropping it kills the process.
pub(super) struct Service {
    pub(super) http: SocketAddr,
    pub(super) rtmp: SocketAddr,
    pub(super) stored: Option<OwnedFd>,
    /// All notifications that the daemon has sent.
    pub(super) notifications: String,
    notify: UnixDatagram,
    process: Option<Process>,
    node: LoopbackNode,
}

impl Service {
    /// Starts `count` daemons as one cluster, and waits until they are healthy.
    pub(super) fn cluster(count: usize) -> Vec<Self> {
        let services: Vec<_> = LoopbackNode::cluster(NODE, count).into_iter().map(Self::new).collect();
        services.iter().for_each(|service| service.node.wait_healthy());
        services
    }

    fn new(mut node: LoopbackNode) -> Self {
        let notify = UnixDatagram::bind(node.dir.path().join("notify")).expect("a socket");
        notify.set_nonblocking(true).expect("a socket");
        let (http, rtmp) = (node.http, free_addr());
        node.options.retain(|option| !option.starts_with("--domain"));
        node.options.push(format!("--rtmp-listen={rtmp}"));
        let mut service = Self { http, rtmp, stored: None, notifications: String::new(), notify, process: None, node };
        service.configure("");
        service.start();
        service
    }

    /// Replaces the daemon's environment file.
    pub(super) fn configure(&self, text: &str) {
        std::fs::write(self.node.dir.path().join("default"), text).expect("the file is written");
    }

    pub(super) fn keep(&self) -> KeepClient<Channel> {
        let url = format!("unix://{}", self.node.dir.path().join("admin").display());
        KeepClient::new(Endpoint::from_shared(url).expect("the URL is valid").connect_lazy())
    }

    /// Starts a process, and passes it the stored descriptor if there is one.
    pub(super) fn start(&mut self) {
        let mut command = self.node.command(if self.stored.is_some() { PASS_STORED } else { "" }, "run");
        if let Some(stored) = &self.stored {
            command.stdin(stored.try_clone().expect("a duplicate"));
        }
        command.env("AUTORADIO_ENVIRONMENT_FILES", self.node.dir.path().join("default"));
        self.process = Some(Process::spawn(command.env("NOTIFY_SOCKET", self.node.dir.path().join("notify"))));
    }

    pub(super) async fn admin(&self) -> AdminClient<Channel> {
        AdminClient::connect(format!("http://{}", self.node.clients)).await.expect("the client port is open")
    }

    /// Returns the source's password.
    pub(super) async fn create_mount(&self, name: &str, settings: MountSettings) -> String {
        let request = CreateMountRequest { name: name.into(), settings: Some(settings), ..Default::default() };
        self.admin().await.create_mount(request).await.expect("the mount is created").into_inner().password
    }

    pub(super) fn signal(&self, signal: Signal) {
        self.process.as_ref().expect("it was started").signal(signal);
    }

    /// Reads pending notifications, and returns whether the process has exited. Panics if it exited with an error.
    pub(super) fn has_ended(&mut self) -> bool {
        let status = self.process.as_mut().and_then(Process::status);
        while let Ok(Some((text, mut sent))) = receive(&self.notify) {
            match &*text {
                "FDSTORE=1\nFDNAME=handover\nFDPOLL=0\n" => self.stored = sent.pop(),
                "FDSTOREREMOVE=1\nFDNAME=handover\n" => self.stored = None,
                _ => {}
            }
            self.notifications.push_str(&text);
        }
        status.inspect(|status| assert!(status.success(), "{status}")).is_some()
    }
}
