//! Runs radioctl and etcdctl against a test cluster.

use std::{path::PathBuf, process::Output};

use serde_json::Value;

use crate::{TIMEOUT, cluster::Hosts, testbed::Host, wait_until};

/// A source login, as printed by `create-mount`.
#[derive(Clone, Debug)]
pub struct Credentials {
    /// The mount's path.
    pub mount: String,
    /// The source's user name.
    pub username: String,
    /// The source's password.
    pub password: String,
}

/// Returns the exit code, standard output and standard error.
pub(crate) fn split_output(output: &Output) -> (i32, String, String) {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code().unwrap_or(-1), text(&output.stdout), text(&output.stderr))
}

impl Hosts {
    /// Runs radioctl on node `n`. Returns the exit code, standard output and standard error.
    #[must_use]
    pub fn radioctl(&self, n: usize, arguments: &[&str]) -> (i32, String, String) {
        let (binary, socket) = (self.program(n, "radioctl"), self.socket(n).display().to_string());
        let line = [&[binary.to_str().expect("the path is UTF-8"), "--socket", socket.as_str()], arguments].concat();
        self.exec(n, &line)
    }

    /// Like [`Hosts::radioctl`], for a command that must succeed. Returns its standard output.
    #[must_use]
    pub fn radioctl_ok(&self, n: usize, arguments: &[&str]) -> String {
        let (code, out, err) = self.radioctl(n, arguments);
        assert_eq!(code, 0, "radioctl {arguments:?} on host{n}: {out}{err}");
        out
    }

    /// Like [`Hosts::radioctl`] with `-o json`. Returns `Null` if the command failed.
    #[must_use]
    pub fn json(&self, n: usize, arguments: &[&str]) -> Value {
        let (_, out, _) = self.radioctl(n, &[&["-o", "json"], arguments].concat());
        serde_json::from_str(&out).unwrap_or(Value::Null)
    }

    /// `radioctl status` of node `n`.
    #[must_use]
    pub fn status(&self, n: usize) -> Value {
        self.json(n, &["status"])
    }

    /// The named member's entry in node `n`'s status, or `Null` if there is no such member.
    #[must_use]
    pub fn member(&self, n: usize, name: &str) -> Value {
        let status = self.status(n);
        let nodes = status["nodes"].as_array().into_iter().flatten();
        nodes.clone().find(|node| node["name"] == name).cloned().unwrap_or(Value::Null)
    }

    /// The leader's host, as node `n` sees it.
    #[must_use]
    pub fn leader(&self, n: usize) -> Option<usize> {
        let status = self.status(n);
        let leader = status["nodes"].as_array()?.iter().find(|node| node["role"] == "leader")?;
        leader["name"].as_str()?.strip_prefix("host")?.parse().ok()
    }

    /// Waits until node `n` knows a leader, and returns the leader's host.
    #[must_use]
    pub fn wait_leader(&self, n: usize) -> usize {
        wait_until(&format!("host{n} knows a leader"), TIMEOUT, || self.leader(n)).0
    }

    /// Waits until node `n` reports a healthy cluster.
    pub fn wait_healthy(&self, n: usize) {
        wait_until(&format!("host{n} is healthy"), TIMEOUT, || (self.status(n)["health"] == "healthy").then_some(()));
    }

    /// Runs etcdctl on the client host against node `n`. Returns the exit code, standard output and standard error.
    #[must_use]
    pub fn etcdctl(&self, n: usize, arguments: &[&str]) -> (i32, String, String) {
        let endpoint = format!("{}:2379", Host::Node(n).ip());
        let line = [&["env", "ETCDCTL_API=3", "etcdctl", "--endpoints", endpoint.as_str()], arguments].concat();
        split_output(&self.testbed.exec(Host::Client, &line))
    }

    /// Whether node `n`'s peer port accepts HTTP/2 without TLS from the client host.
    #[must_use]
    pub fn accepts_plaintext(&self, n: usize) -> bool {
        let url = format!("http://{}:2380/", Host::Node(n).ip());
        let line = ["curl", "--silent", "--max-time", "3", "--http2-prior-knowledge", &url];
        self.testbed.exec(Host::Client, &line).status.success()
    }

    /// Creates a join token on node `n` and writes it to a file.
    #[must_use]
    pub fn token_file(&self, n: usize, name: &str) -> PathBuf {
        let token = self.radioctl_ok(n, &["token", "create"]);
        let file = self.testbed.folder("tokens").join(name);
        std::fs::write(&file, token).expect("the token is written");
        file
    }

    /// Creates a mount on node `n`.
    #[must_use]
    pub fn create_mount(&self, n: usize, mount: &str) -> Credentials {
        let out = self.radioctl_ok(n, &["-o", "json", "create-mount", mount]);
        let reply: Value = serde_json::from_str(&out).expect("JSON");
        let text = |pointer: &str| reply.pointer(pointer).and_then(Value::as_str).expect(pointer).to_owned();
        Credentials { mount: mount.into(), username: text("/mount/username"), password: text("/password") }
    }

    /// Adds a DJ to a mount on node `n`.
    #[must_use]
    pub fn create_dj(&self, n: usize, mount: &str, name: &str) -> Credentials {
        let reply = self.json(n, &["dj", "create", mount, name]);
        let password = reply["dj"]["password"].as_str().expect("the DJ is created").to_owned();
        Credentials { mount: mount.into(), username: name.into(), password }
    }

    /// The query of a signed link to a mount, with its question mark.
    #[must_use]
    pub fn link_query(&self, n: usize, mount: &str) -> String {
        format!("?{}", self.json(n, &["link", mount])["link"]["query"].as_str().expect("the link is created"))
    }

    /// The node that holds a mount's source, as node `n` sees it.
    #[must_use]
    pub fn origin(&self, n: usize, mount: &str) -> Option<String> {
        let shown = self.json(n, &["show-mount", mount]);
        let origin = shown.pointer("/mount/origin").or_else(|| shown.get("origin"))?.as_str()?;
        (!origin.is_empty()).then(|| origin.to_owned())
    }
}
