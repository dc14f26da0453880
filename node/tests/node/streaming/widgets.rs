//! Compares the pages that widgets and panels read with those of a real Icecast. Also tests hidden mounts.

use std::{collections::BTreeSet, path::PathBuf, process::Stdio};

use autoradio_icecast::has_started;
use rustix::process::{Pid, Signal, geteuid, kill_process};
use serde_json::Value;
use tokio::process::{Child, Command};

use super::*;
use crate::support::{free_addr, free_port_pair};

const WEB_ROOT: &str = "/usr/share/icecast2/web";
/// The elements of Icecast's `/admin/stats` that we lack. `docs/reference/compatibility.md` lists them.
const MISSING_COUNTERS: &str = "client_connections connections file_connections listener_connections slow_listeners \
    source_client_connections source_relay_connections source_total_connections stats stats_connections \
    total_bytes_read total_bytes_sent";
const SOURCE_HEADERS: &str = "Content-Type: audio/mpeg\r\nUser-Agent: Test\r\nice-name: no name\r\nice-public: 0\r\n\
    ice-genre: R&B <b>\r\nice-url: http://radio.test/\r\nice-audio-info: ice-bitrate=128;channels=1;samplerate=44100\r\n\
    ice-bitrate: 128\r\n";
/// Icecast's equivalent of [`settings`], for the mount `/a`.
pub(super) const ICECAST_MOUNT: &str = "<mount><mount-name>/a</mount-name><stream-name>Radio A</stream-name>\
    <public>1</public><max-listeners>50</max-listeners></mount>";

pub(super) fn settings() -> MountSettings {
    MountSettings { title: Some("Radio A".into()), public: Some(true), max_listeners: Some(50), ..Default::default() }
}

/// A real Icecast with the host name `radio.test`. It stops when it is dropped.
pub(super) struct Icecast {
    pub(super) address: SocketAddr,
    /// The part of the configuration that a reload keeps.
    settings: String,
    child: Child,
    dir: tempfile::TempDir,
}

impl Icecast {
    pub(super) async fn start(elements: &str) -> Self {
        Self::with_web_root(WEB_ROOT, elements).await
    }

    /// Takes pages and intros from the folder `web_root`.
    pub(super) async fn with_web_root(web_root: &str, elements: &str) -> Self {
        Self::start_on(free_addr(), "", "pw", web_root, elements).await
    }

    /// Also accepts a SHOUTcast source for `/live` on the next port.
    pub(super) async fn with_shoutcast(password: &str, elements: &str) -> Self {
        Self::start_on(free_port_pair(), "<shoutcast-mount>/live</shoutcast-mount>", password, WEB_ROOT, elements).await
    }

    async fn start_on(address: SocketAddr, in_socket: &str, password: &str, web_root: &str, elements: &str) -> Self {
        let settings = format!(
            "<hostname>radio.test</hostname><limits><sources>50</sources></limits><authentication>\
             <source-password>{password}</source-password><admin-user>source</admin-user>\
             <admin-password>pw</admin-password><relay-user>source</relay-user><relay-password>pw</relay-password>\
             </authentication><listen-socket><port>{}</port><bind-address>127.0.0.1</bind-address>\
             {in_socket}</listen-socket>\
             <paths><webroot>{web_root}</webroot><adminroot>/usr/share/icecast2/admin</adminroot></paths>",
            address.port()
        );
        let dir = tempfile::tempdir().expect("a temporary folder can be made");
        // Icecast drops root's privileges, and must still reload its configuration and write its accounts.
        let open = std::os::unix::fs::PermissionsExt::from_mode(0o777);
        std::fs::set_permissions(dir.path(), open).expect("the folder is ours");
        let mut command = Command::new("icecast2");
        command.arg("-c").arg(Self::configure(&dir, &settings, elements)).current_dir(dir.path());
        let child = command.stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true).spawn();
        let icecast = Self { address, settings, child: child.expect("Icecast starts"), dir };
        let pid = icecast.child.id().expect("Icecast runs");
        eventually("Icecast has started", async || has_started(pid).expect("Icecast runs").then_some(())).await;
        wait_until_open(address).await;
        icecast
    }

    fn configure(dir: &tempfile::TempDir, settings: &str, elements: &str) -> PathBuf {
        let owner = "<changeowner><user>nobody</user><group>nogroup</group></changeowner>";
        let (path, owner) = (dir.path().join("icecast.xml"), if geteuid().is_root() { owner } else { "" });
        let config = format!(
            "<icecast>{settings}{elements}\
             <logging><errorlog>-</errorlog><accesslog>-</accesslog></logging><security>{owner}</security></icecast>"
        );
        std::fs::write(&path, config).expect("the configuration is written");
        path
    }

    pub(super) fn reload(&self, elements: &str) {
        Self::configure(&self.dir, &self.settings, elements);
        let pid = self.child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)).expect("Icecast runs");
        kill_process(pid, Signal::HUP).expect("Icecast takes the signal");
    }

    pub(super) fn server(&self) -> Server {
        Server { address: self.address, login: basic_authorization("source", "pw") }
    }
}

/// A node or an Icecast, with a login that works for a source and for the admin pages.
pub(super) struct Server {
    pub(super) address: SocketAddr,
    login: String,
}

impl Server {
    pub(super) fn of(context: &Context, mounted: &MountLogin) -> Self {
        Self { address: http_addr(context), login: mounted.login.clone() }
    }

    async fn open(&self, request_line: &str, headers: &str) -> TcpStream {
        connect(self.address, &format!("{request_line} HTTP/1.0\r\nHost: radio.test\r\n{headers}\r\n")).await
    }

    async fn get(&self, target: &str) -> String {
        read_to(&mut self.open(&format!("GET {target}"), "").await, "the end").await
    }

    async fn get_with_login(&self, target: &str) -> String {
        let login = format!("Authorization: {}\r\n", self.login);
        read_to(&mut self.open(&format!("GET {target}"), &login).await, "the end").await
    }

    /// The `icestats` object, or `null` if the page is not valid JSON.
    async fn stats(&self, query: &str) -> Value {
        let page = self.get(&format!("/status-json.xsl{query}")).await;
        let json = page.split_once("\r\n\r\n").and_then(|(_, body)| serde_json::from_str::<Value>(body).ok());
        json.unwrap_or_default()["icestats"].clone()
    }

    /// Waits until a field of the mount has this value, and returns the mount's fields.
    pub(super) async fn wait_for(&self, mount: &str, field: &str, value: impl Into<Value>) -> Value {
        let (query, value) = (format!("?mount={mount}"), value.into());
        let fields = async || Some(self.stats(&query).await["source"].clone()).filter(|source| source[field] == value);
        eventually(&format!("{field} of {mount} is {value} at {}", self.address), fields).await
    }

    /// Connects a source that sends MP3 in real time until the handle is dropped.
    pub(super) async fn broadcast(&self, mount: &str) -> tokio_util::task::AbortOnDropHandle<()> {
        let headers = format!("Authorization: {}\r\n{SOURCE_HEADERS}", self.login);
        let mut stream = self.open(&format!("SOURCE {mount}"), &headers).await;
        let head = head_of(&mut stream).await;
        assert!(head.starts_with("HTTP/1.0 200 "), "{head}");
        tokio_util::task::AbortOnDropHandle::new(tokio::spawn(keep_sending(stream, mp3("mark;").repeat(8), 8 * 26)))
    }

    /// Connects a listener, and returns its response head without the spaces after colons.
    pub(super) async fn listen(&self, mount: &str) -> (TcpStream, String) {
        let (stream, head) = wait_for_stream(self.address, mount, "Host: radio.test\r\nUser-Agent: <i>\r\n").await;
        (stream, head.replace(": ", ":"))
    }

    pub(super) async fn set_title(&self) {
        let set = async || self.get_with_login("/admin/metadata?mode=updinfo&mount=/a&song=Nina%20%26%20Co").await;
        eventually("the title is accepted", async || set().await.contains("successful").then_some(())).await;
        self.wait_for("/a", "title", "Nina & Co").await;
    }
}

/// The names of the elements in an XML response.
fn elements(page: &str) -> BTreeSet<&str> {
    let names = page.split('<').skip(1).filter_map(|tag| tag.split([' ', '>', '/']).next());
    names.filter(|name| name.starts_with(char::is_alphabetic)).collect()
}

/// A response's status, and its media type without parameters.
fn kind(page: &str) -> (&str, String) {
    let lower = page.to_lowercase();
    let media_type = lower.split("\ncontent-type: ").nth(1).and_then(|rest| rest.split([';', '\r']).next());
    (page.split(' ').nth(1).unwrap_or_default(), media_type.unwrap_or_default().to_owned())
}

/// Checks that `ours` has each of Icecast's fields with the same value. Where values must differ, compares only their
/// format.
fn assert_same_fields(theirs: &Value, ours: &Value) {
    let form = |value: &Value| {
        let text = value.as_str().unwrap_or_default();
        text.replace(char::is_alphabetic, "a").replace(char::is_numeric, "0").replace('-', "+")
    };
    for (name, value) in theirs.as_object().expect("an object") {
        let own = ours.get(name).unwrap_or_else(|| panic!("{name} is missing in {ours}"));
        match name.as_str() {
            "source" => assert_same_fields(value, own),
            "admin" | "location" | "server_id" | "listenurl" => assert!(own.is_string(), "{name}"),
            _ if name.contains("_start") => assert_eq!(form(own), form(value), "{name}"),
            _ => assert_eq!(own, value, "{name}"),
        }
    }
}

async fn compare_admin_pages(icecast: &Server, node: &Server) {
    let missing: BTreeSet<&str> = MISSING_COUNTERS.split_whitespace().collect();
    let commands = "stats? listmounts? streamlist? listclients?mount=/a moveclients?mount=/a updatemetadata?mount=/a \
        killclient?mount=/a&id=999999";
    for command in commands.split_whitespace() {
        let target = format!("/admin/{}", command.trim_end_matches('?'));
        let (theirs, ours) = (icecast.get_with_login(&target).await, node.get_with_login(&target).await);
        assert_eq!(kind(&ours), kind(&theirs), "{target}");
        assert!((&elements(&theirs) - &elements(&ours)).is_subset(&missing), "{theirs}\n{ours}");
    }
    // Icecast has no template for `streamlist.xsl`.
    let pages = commands
        .split_whitespace()
        .filter(|command| *command != "streamlist?")
        .map(|command| command.replace('?', ".xsl?"));
    let others = ["", "streamlist.txt", "buildm3u?mount=/a&username=u&password=p"].map(String::from);
    for target in pages.chain(others).map(|page| format!("/admin/{}", page.trim_end_matches('?'))) {
        let ours = node.get_with_login(&target).await;
        let theirs = icecast.get_with_login(&target).await;
        // Icecast serves its XHTML pages as XML.
        let (status, media_type) = kind(&theirs);
        assert_eq!(kind(&ours), (status, media_type.replace("text/xml", "text/html")), "{target}");
        assert!(!ours.contains("<i>") && !ours.contains("B <b>"), "{ours}");
        assert_eq!(kind(&node.get(&target).await).0, "401", "{target}");
    }
    assert!(node.get_with_login("/admin/listclients.xsl?mount=/a").await.contains("&lt;i&gt;"));
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_have_icecasts_fields_and_are_the_same_on_every_node() {
    if !autoradio_skip::require_program("icecast2") {
        return;
    }
    let (icecast, mut cluster) = tokio::join!(Icecast::start(ICECAST_MOUNT), Cluster::start(2));
    let a = create(cluster.context(0), "/a", settings()).await;
    let b = create(cluster.context(0), "/b", MountSettings::default()).await;
    let (theirs, ours, other) =
        (icecast.server(), Server::of(cluster.context(0), &a), Server::of(cluster.context(1), &a));
    let _sources = (theirs.broadcast("/b").await, Server::of(cluster.context(0), &b).broadcast("/b").await);
    let prepare = async |server: &Server, second: &Server| {
        let source = server.broadcast("/a").await;
        let (stays, leaves) = (server.listen("/a").await, second.listen("/a").await);
        assert!(stays.1.contains("icy-name:Radio A\r\n"), "{}", stays.1);
        server.set_title().await;
        server.wait_for("/a", "listeners", 2).await;
        // Keep both listeners until a node has sampled and reported their number.
        let is_reported = || {
            cluster
                .context(0)
                .view
                .now()
                .loads
                .values()
                .any(|it| it.load.mounts.values().any(|log| log.listener_peak == 2))
        };
        eventually("the peak is reported", async || is_reported().then_some(())).await;
        drop(leaves);
        server.wait_for("/a", "listeners", 1).await;
        (source, stays)
    };
    let _connections = tokio::join!(prepare(&theirs, &theirs), prepare(&ours, &other));

    assert_same_fields(&theirs.stats("?mount=/a").await, &ours.stats("?mount=%2Fa").await);
    for server in [&theirs, &ours] {
        assert_eq!(server.stats("").await["source"].as_array().map(Vec::len), Some(2));
        let page = server.get("/server_version.xsl").await;
        assert!(kind(&page).0 == "200" && page.contains("<html") && page.contains("radio.test"), "{page}");
    }
    assert_eq!(
        (&theirs.stats("?mount=/c").await["source"], &ours.stats("?mount=/c").await["source"]),
        (&Value::Null, &Value::Null)
    );
    for page in ["/status.xsl", "/status.xsl?mount=/a", "/auth.xsl"] {
        assert!(ours.get(page).await.contains("\r\nlocation: /\r\n"), "{page}");
    }
    compare_admin_pages(&theirs, &ours).await;

    cluster.stop(1).await;
    cluster.restart(1).await;
    let is_same = async || {
        let (here, there) = (ours.stats("?mount=/a").await, other.stats("?mount=/a").await);
        (here == there && there["source"]["listener_peak"] == 2).then_some(())
    };
    eventually("a restarted node shows the same page", is_same).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn manageauth_changes_accounts_as_in_icecast() {
    if !autoradio_skip::require_program("icecast2") {
        return;
    }
    let mount = "<mount><mount-name>/a</mount-name><authentication type=\"htpasswd\">\
        <option name=\"filename\" value=\"accounts\"/></authentication></mount>";
    let (icecast, cluster) = tokio::join!(Icecast::start(mount), Cluster::start(1));
    let context = cluster.context(0);
    let node = Server::of(context, &create(context, "/a", MountSettings::default()).await);
    let add = "/admin/manageauth?mount=/a&action=add&username=ann&password=secret";
    assert!(node.get_with_login(add).await.contains("no such auth facility"));
    edit(context, "/a", MountSettings { require_account: Some(true), ..Default::default() }).await;
    for server in [&icecast.server(), &node] {
        let _source = server.broadcast("/a").await;
        server.wait_for("/a", "authenticator", "htpasswd").await;
        assert_eq!(kind(&server.get(add).await).0, "401");
        let added = server.get_with_login(add).await;
        assert!(added.contains("User added"), "{added}");
        let again = server.get_with_login(add).await;
        assert!(again.contains("User already exists") && again.contains("<User><username>ann</username>"), "{again}");
        let deleted = server.get_with_login("/admin/manageauth?mount=/a&action=delete&username=ann").await;
        assert!(deleted.contains("User deleted"), "{deleted}");
    }
    assert!(context.raft.catalog().accounts.is_empty());
    assert!(!node.get("/status.json").await.contains("\"/a\""), "the mount stays protected, and so unlisted");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hidden_mount_plays_but_is_on_no_public_page() {
    if !autoradio_skip::require_program("icecast2") {
        return;
    }
    let mount = "<mount><mount-name>/studio</mount-name><hidden>1</hidden></mount>";
    let (icecast, cluster) = tokio::join!(Icecast::start(mount), Cluster::start(1));
    let context = cluster.context(0);
    let hidden = MountSettings { hidden: Some(true), hls_aac: Some(true), ..settings() };
    let node = Server::of(context, &create(context, "/studio", hidden).await);
    let mut sources = Vec::new();
    for server in [&icecast.server(), &node] {
        sources.push(server.broadcast("/studio").await);
        server.listen("/studio").await;
        let is_shown = async || server.get_with_login("/admin/stats").await.contains("\"/studio\"").then_some(());
        eventually("a panel sees the mount", is_shown).await;
        assert_eq!(server.stats("?mount=/studio").await["source"], Value::Null);
        assert!(!server.get_with_login("/admin/streamlist.txt").await.contains("studio"));
    }
    assert!(node.listen("/studio").await.1.contains("icy-pub:0\r\n"));
    assert_eq!(kind(&node.get("/listen.pls").await).0, "404");
    assert!(node.get_with_login("/stats?mount=/studio").await.contains("<STREAMPATH>/studio<"));
    for page in ["/stats", "/7.html", "/currentsong"] {
        assert_eq!(kind(&node.get(&format!("{page}?mount=/studio")).await).0, "404", "{page}");
    }

    let fallback = MountSettings { fallback: vec!["/studio".into()], ..Default::default() };
    create(context, "/open", fallback).await;
    node.wait_for("/open", "playing", "fallback").await;
    // The mount's AAC sibling has a problem, because this cluster has no transcoder.
    let is_withheld = async || node.get("/status.json").await.contains("radioctl status describes them").then_some(());
    eventually("the problem is withheld", is_withheld).await;
    for page in
        "/status.json /status-json.xsl /metrics /healthz /stats?mount=/open /stats?mount=/open&json=1".split(' ')
    {
        let page = node.get(page).await;
        assert!(!page.contains("studio"), "{page}");
    }
    assert!(crate::support::http_get(&cluster, 0, "/metrics").await.contains("mount=\"/studio\""));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mount_at_the_path_of_an_icecast_page_wins() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let node = Server::of(context, &create(context, "/auth.xsl", MountSettings::default()).await);
    let _source = node.broadcast("/auth.xsl").await;
    assert!(node.listen("/auth.xsl").await.1.contains("audio/mpeg"));
    cluster.shutdown().await;
}
