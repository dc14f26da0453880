//! Starts the daemon while its predecessor is still exiting, while a port is in use, and while a cluster is being
//! recreated.

use std::{
    fs,
    io::{Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    os::unix::net::UnixStream,
    path::PathBuf,
    process::{Child, Command, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use crate::support::free_addr;

/// The timeout of each wait. It is long enough for all nodes to become healthy on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(90);

fn wait<T>(what: &str, mut check: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        if let Some(found) = check() {
            return found;
        }
        assert!(Instant::now() < deadline, "waited in vain for: {what}");
        sleep(Duration::from_millis(50));
    }
}

/// The folder, ports and log of one daemon.
struct Machine {
    name: String,
    dir: PathBuf,
    http: SocketAddr,
    dns: SocketAddr,
    clients: SocketAddr,
    peers: SocketAddr,
    list: String,
}

impl Machine {
    fn new(dir: &tempfile::TempDir, name: &str) -> Self {
        let dir = dir.path().join(name);
        fs::create_dir(&dir).expect("a folder is made");
        let [http, dns, clients, peers] = [(); 4].map(|()| free_addr());
        Self { name: name.into(), dir, http, dns, clients, peers, list: String::new() }
    }

    fn start(&self, verb: &str) -> Child {
        let mut program = Command::new(env!("CARGO_BIN_EXE_autoradio-node"));
        program.args([
            verb,
            "--name",
            &self.name,
            "--icecast",
            "off",
            "--liquidsoap",
            "off",
            "--public-ip",
            "127.0.0.1",
        ]);
        program.args(["--domain", "radio.test"]);
        program.arg(format!("--http-listen={}", self.http)).arg(format!("--dns-listen={}", self.dns));
        program.arg(format!("--listen-client-urls=http://{}", self.clients));
        program.arg(format!("--listen-peer-urls=http://{}", self.peers));
        program.arg(format!("--initial-advertise-peer-urls=http://{}", self.peers));
        if !self.list.is_empty() {
            program.arg(format!("--initial-cluster={}", self.list));
        }
        program.arg("--data-dir").arg(self.dir.join("data")).arg("--admin-socket").arg(self.socket());
        program.env_clear().env("AUTORADIO_ENVIRONMENT_FILES", "none");
        let log = fs::OpenOptions::new().create(true).append(true).open(self.dir.join("log")).expect("a file is made");
        program
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect("a second handle"))
            .stderr(log)
            .spawn()
            .expect("it starts")
    }

    fn socket(&self) -> PathBuf {
        self.dir.join("admin")
    }

    fn log(&self) -> String {
        fs::read_to_string(self.dir.join("log")).unwrap_or_default()
    }

    fn get(&self, path: &str) -> Option<String> {
        let mut stream = TcpStream::connect_timeout(&self.http, TIMEOUT).ok()?;
        stream.set_read_timeout(Some(TIMEOUT)).ok()?;
        stream.write_all(format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").as_bytes()).ok()?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).ok()?;
        Some(answer)
    }

    fn wait_healthy(&self) {
        wait(&format!("{} is healthy; its log:\n{}", self.name, self.log()), || {
            self.get("/healthz").filter(|answer| answer.contains("200 OK"))
        });
    }
}

/// Sends `SIGTERM` without waiting.
fn terminate(child: &Child) {
    assert!(Command::new("kill").arg(child.id().to_string()).status().expect("kill(1) runs").success());
}

fn kill(mut child: Child) {
    child.kill().expect("it is killed");
    child.wait().expect("it is waited for");
}

/// Regression test: the exiting node removed its successor's socket, so radioctl reported that no node was running.
#[test]
fn new_process_waits_for_its_predecessor_and_keeps_its_socket() {
    let dir = tempfile::tempdir().unwrap();
    let machine = Machine::new(&dir, "one");
    let mut old = machine.start("init");
    machine.wait_healthy();
    for _ in 0..3 {
        terminate(&old);
        let new = machine.start("run");
        assert!(wait("the old one has ended", || old.try_wait().unwrap()).success());
        machine.wait_healthy();
        assert!(UnixStream::connect(machine.socket()).is_ok(), "{}", machine.log());
        old = new;
    }
    kill(old);
}

/// Regression test: the node created the cluster before it failed, so the next `init` reported an existing cluster.
#[test]
fn port_in_use_is_reported_with_its_owner_before_anything_is_created() {
    let dir = tempfile::tempdir().unwrap();
    let machine = Machine::new(&dir, "one");
    for port in [machine.http, machine.clients, machine.peers] {
        let taken = TcpListener::bind(port).unwrap();
        let mut failed = machine.start("init");
        assert!(!wait("it ends", || failed.try_wait().unwrap()).success());
        let log = machine.log();
        let last = log.lines().last().unwrap_or_default();
        assert!(
            last.contains(&port.to_string()) && last.contains(&format!("(process {})", std::process::id())),
            "{log}"
        );
        drop(taken);
    }
    let child = machine.start("init");
    machine.wait_healthy();
    wait("it says so", || machine.log().contains("created; this node: one").then_some(()));
    kill(child);
}

/// Regression test: one node created a cluster and waited for the others, while they waited to be admitted to it.
#[test]
fn static_cluster_can_be_wiped_and_recreated_node_by_node() {
    let rounds = std::env::var("AUTORADIO_ROUNDS").map_or(2, |rounds| rounds.parse().unwrap());
    let dir = tempfile::tempdir().unwrap();
    let mut machines = ["one", "two", "three"].map(|name| Machine::new(&dir, name));
    let list = machines.iter().map(|machine| format!("{}=http://{}", machine.name, machine.peers)).collect::<Vec<_>>();
    machines.iter_mut().for_each(|machine| machine.list = list.join(","));
    let mut children = machines.each_ref().map(|machine| machine.start("run"));
    machines.iter().for_each(Machine::wait_healthy);
    for round in 0..rounds {
        let began = Instant::now();
        for (machine, child) in machines.iter().zip(&mut children) {
            // Alternate between a kill and a clean shutdown.
            if round % 2 == 0 {
                child.kill().unwrap()
            } else {
                terminate(child)
            }
            child.wait().unwrap();
            fs::remove_dir_all(machine.dir.join("data")).unwrap();
            *child = machine.start("run");
        }
        machines.iter().for_each(Machine::wait_healthy);
        println!("round {round}: {:?}", began.elapsed());
    }
    children.into_iter().for_each(kill);
}
