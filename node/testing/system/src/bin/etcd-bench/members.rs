//! Three members of a cluster, as processes.

use std::{path::Path, process::Command, time::Duration};

use autoradio_launcher::Process;
use autoradio_proto::etcd::etcdserverpb::RangeRequest;
use autoradio_system::{CpuTime, program};

use crate::load::{Client, connect};

/// The first port. Each cluster has a range of a hundred ports.
const PORT: u16 = 25_000;

/// How long the members may take to form a cluster.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The implementation under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Side {
    /// autoradio.
    Ours,
    /// Real etcd.
    Etcd,
}

impl Side {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Ours => "ours",
            Self::Etcd => "etcd",
        }
    }

    fn url(self, port: u16) -> String {
        let first = if self == Self::Ours { PORT } else { PORT + 100 };
        format!("http://127.0.0.1:{}", first + port)
    }
}

/// A running cluster. Dropping it kills the members.
pub(crate) struct Members {
    pub(crate) side: Side,
    pub(crate) endpoints: Vec<String>,
    children: Vec<Process>,
}

impl Members {
    /// Starts three members with their data below `folder`.
    pub(crate) fn start(side: Side, folder: &Path) -> Self {
        let list: Vec<_> = (1..=3).map(|n| format!("n{n}={}", side.url(10 + n))).collect();
        let start = |n: u16| {
            let name = format!("n{n}");
            let (peer, client) = (side.url(10 + n), side.url(n));
            let data = folder.join(format!("{}-{name}", side.name()));
            let mut command = match side {
                Side::Ours => {
                    let mut command = Command::new(program("autoradio-node"));
                    let front = side.url(20 + n).replace("http://", "");
                    command.args([
                        "run",
                        "--icecast",
                        "off",
                        "--liquidsoap",
                        "off",
                        "--admin-socket",
                        "none",
                        "--public-ip",
                        "127.0.0.1",
                    ]);
                    command.args(["--http-listen", &front]);
                    command
                }
                Side::Etcd => Command::new(std::env::var_os("ETCD").unwrap_or_else(|| "etcd".into())),
            };
            let log = std::fs::File::create(data.with_extension("log")).expect("a log file");
            command.args(["--name", &name, "--initial-cluster", &list.join(","), "--data-dir"]).arg(&data);
            command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
            command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
            command.stdout(log.try_clone().expect("a second handle")).stderr(log);
            Process(command.spawn().unwrap_or_else(|error| panic!("{} does not start: {error}", side.name())))
        };
        let endpoints = (1..=3).map(|n| side.url(n)).collect();
        Self { side, endpoints, children: (1..=3).map(start).collect() }
    }

    /// Waits until each member answers a linearizable read.
    pub(crate) async fn wait_ready(&self) {
        for channel in connect(&self.endpoints, 1) {
            let mut client = Client::new(channel);
            let ready = async {
                let request = RangeRequest { key: "ready".into(), ..RangeRequest::default() };
                while client.range(request.clone()).await.is_err() {
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            };
            let late = tokio::time::timeout(START_TIMEOUT, ready).await;
            late.unwrap_or_else(|_| panic!("{} is not ready in {START_TIMEOUT:?}", self.side.name()));
        }
    }

    pub(crate) fn cpu_times(&self) -> Vec<CpuTime> {
        self.children.iter().map(|child| CpuTime::of(child.0.id())).collect()
    }
}
