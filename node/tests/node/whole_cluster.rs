//! `radioctl apply` and `export` with every kind of item, and the commands that add one.

use std::path::Path;

use autoradio_admin::logins::log_in_with_password;
use autoradio_icy::head::basic_authorization;
use autoradio_node::{
    context::Context,
    daemon::{Daemon, Start},
};
use autoradio_runtime::watched::WatchExt;
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::Command;

use crate::{
    connection::{connect, head_of, status_of},
    support::{NODE, config_with_socket},
};

const HOOK_URL: &str = "https://hooks.example/T0/secret?token=secret";
const ALERT_URL: &str = "https://ntfy.example/secret";
/// The bcrypt hash of "U*U", from the test vectors of crypt_blowfish.
const HASH: &str = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyoeW";

const STATION: &str = r#"
[cluster]
domain = "radio.example.org"
timezone = "Asia/Tokyo"
acme-eab = { env = "EAB" }
nameservers = ["ns"]

["/live"]
playlist = ["all"]
["/live".djs.anna]
["/live".shows.Jazz]
slot = ["Tue 20:00-22:00"]
dj = ["anna"]
["/members".listeners.ben]
["/open"]
require-account = false
["/open".listeners.ben]

[playlists.all]
[downloads."News/now.mp3"]
url = "http://127.0.0.1:9/now.mp3"
allow-private = true
[aliases."/old"]
mount = "/live"
[users.carla]
role = "operator"
prefix = ["/live", "/dj/"]
[[alerts]]
channel = "ntfy"
url = { env = "ALERT_URL" }
on = ["missed-show"]
[[hooks]]
event = "node-down"
url = { env = "HOOK_URL" }
[[dns]]
name = "ns"
type = "A"
value = "192.0.2.53"
[[dns]]
name = "@"
type = "MX"
value = ["10 mail.example.org", "20 ns"]
ttl = "1h"
[[bans]]
address = ["203.0.113.0/24", "2001:db8::/32"]
user-agent = "ripper"
until = 2099-01-01T00:00:00Z
reason = "flooding"
[[bans]]
address = "198.51.100.1"
until = 2001-01-01T00:00:00Z
"#;

struct Station {
    daemon: Daemon,
    folder: TempDir,
}

impl Station {
    async fn start() -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let daemon = Daemon::open(config_with_socket(folder.path(), "n0")).await.expect("the socket opens");
        daemon.start(Start::Init).await.expect("the node starts");
        std::fs::write(folder.path().join("password"), "\u{feff}a secret from a file\r\n")
            .expect("the file is written");
        Self { daemon, folder }
    }

    fn context(&self) -> Context {
        self.daemon.watch_context().value().expect("the node runs")
    }

    /// Returns the exit code, and both outputs.
    async fn try_run(&self, line: &str) -> (i32, String) {
        let mut command = Command::new(Path::new(NODE).with_file_name("radioctl"));
        command.args(line.split(' ')).current_dir(&self.folder).env_clear().env("AUTORADIO_ADMIN_SOCKET", "n0.sock");
        command.envs([("HOOK_URL", HOOK_URL), ("ALERT_URL", ALERT_URL), ("EAB", "id:secretsecretsecretsecret")]);
        let output = command.output().await.expect("radioctl is built");
        (
            output.status.code().expect("an exit code"),
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into(),
        )
    }

    async fn run(&self, line: &str) -> String {
        let (code, text) = self.try_run(line).await;
        assert_eq!(code, 0, "{line}: {text}");
        text
    }

    async fn try_apply(&self, file: &str, options: &str) -> (i32, String) {
        std::fs::write(self.folder.path().join("station.toml"), file).expect("the file is written");
        self.try_run(&format!("-o json apply -f station.toml --yes{options}")).await
    }

    async fn apply(&self, file: &str, options: &str) -> Value {
        let (code, text) = self.try_apply(file, options).await;
        assert_eq!(code, 0, "{text}");
        assert!(!text.contains("secret"), "{text}");
        serde_json::from_str(&text).expect("JSON")
    }

    async fn assert_changes_nothing(&self, file: &str) {
        let audit = self.run("audit --number 0").await;
        let reply = self.apply(file, " --prune").await;
        assert_eq!(reply["changed"], false, "{reply}");
        assert_eq!(self.run("audit --number 0").await, audit);
    }

    async fn status_of(&self, request: &str, user: &str, password: &str) -> u16 {
        let login = basic_authorization(user, password);
        let head = format!("{request} HTTP/1.0\r\nAuthorization: {login}\r\nContent-Type: audio/mpeg\r\n\r\n");
        status_of(&head_of(&mut connect(self.context().config.http_listen[0], &head).await).await)
    }

    async fn can_log_in(&self, name: &str, password: &str) -> bool {
        log_in_with_password(&self.context().raft, name, password, None, [127, 0, 0, 1].into()).await.is_ok()
    }
}

/// An export, with the secrets that it lacks.
fn with_secrets(export: &str, source_hash: &str) -> String {
    let mut file: toml::Table = export.parse().expect("TOML");
    let value = |text: &str| text.parse::<toml::Value>().expect("a TOML value");
    let set = |item: &mut toml::Value, key: &str, text: &str| {
        item.as_table_mut().expect("a table").insert(key.into(), value(text))
    };
    let from_file = r#"{ file = "password" }"#;
    set(&mut file["cluster"], "acme-eab", r#"{ env = "EAB" }"#);
    set(&mut file["hooks"][0], "url", r#"{ env = "HOOK_URL" }"#);
    set(&mut file["alerts"][0], "url", r#"{ env = "ALERT_URL" }"#);
    set(&mut file["/open"], "password", &format!(r#"{{ hash = "{source_hash}" }}"#));
    set(&mut file["/open"]["listeners"]["ben"], "password", &format!(r#"{{ hash = "{HASH}" }}"#));
    set(&mut file["/members"], "password", from_file);
    set(&mut file["/live"]["djs"]["anna"], "password", from_file);
    set(&mut file["/members"]["listeners"]["ben"], "password", from_file);
    set(&mut file["users"]["carla"], "password", from_file);
    file.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn export_and_its_secrets_give_an_empty_cluster_the_same_configuration_and_logins() {
    let (first, second) = tokio::join!(Station::start(), Station::start());
    let empty = second.run("export").await;
    first.apply(STATION, "").await;
    first.assert_changes_nothing(STATION).await;
    let export = first.run("export").await;
    assert!(!export.contains("secret") && !export.contains("198.51.100.1"), "{export}");
    first.assert_changes_nothing(&export).await;

    let complete = with_secrets(&export, &autoradio_cluster::password::hash("U*U".into()).await.unwrap());
    assert_eq!(second.try_apply(&export, "").await.0, 2, "the secrets are missing");
    assert_eq!(second.apply(&complete, " --dry-run").await["changed"], false);
    assert_eq!(second.run("export").await, empty);
    assert_eq!(second.apply(&complete, "").await["changed"], true);
    assert_eq!(second.run("export").await, export);
    second.assert_changes_nothing(&complete).await;
    let password = "a secret from a file";
    assert!(second.can_log_in("carla", password).await && second.can_log_in("anna", password).await);
    assert_eq!(second.status_of("PUT /open", "source", "U*U").await, 200);
    assert_eq!(second.status_of("PUT /members", "source", password).await, 200);
    assert_ne!(second.status_of("HEAD /members", "ben", password).await, 401);
    assert_eq!(second.status_of("HEAD /members", "ben", "wrong").await, 401);

    // A mistake at the end of a file leaves its beginning unapplied.
    let faulty = "[cluster]\nstation-name = 'New'\n['/new']\n[users.dora]\nrole = 'operator'";
    assert_eq!(second.try_apply(faulty, "").await.0, 2);
    assert_eq!(second.run("export").await, export);

    let fewer =
        "hooks = []\nbans = []\n[users.dora]\nrole = 'viewer'\n[[dns]]\nname = 'ns'\ntype = 'A'\nvalue = '192.0.2.54'";
    let changes = second.apply(fewer, " --prune").await["changes"].take();
    let summary = |it: &Value| format!("{} {}", it["action"].as_str().unwrap(), it["kind"].as_str().unwrap());
    assert_eq!(
        Vec::from_iter(changes.as_array().unwrap().iter().map(summary)).join(", "),
        "delete dns, change dns, delete hook, delete ban, delete ban, delete ban, create user, delete user"
    );
    assert!(!second.can_log_in("carla", password).await);
    tokio::join!(first.daemon.stop(), second.daemon.stop());
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_take_a_password_and_refuse_to_add_what_exists() {
    let station = Station::start().await;
    station.run("cluster set domain radio.example.org").await;
    let commands = [
        "create-mount /live --password-from password",
        "dj add /live anna --password-from password",
        "user add carla --role viewer --password-from password",
        "listener add /live ben --password-from password --yes",
        "playlist add all",
        "show add /live Talk --podcast",
        "download add now.mp3 http://127.0.0.1:9/now.mp3 --allow-private",
        "alias add /old /live",
        "alert add ntfy https://ntfy.example/topic --on missed-show",
        "hook add node-down https://hooks.example/",
        "dns add www A 192.0.2.80",
        "ban add 203.0.113.9",
        "api-token add --role viewer --name monitor",
    ];
    for command in commands {
        assert!(!station.run(command).await.contains("a secret from"), "{command}");
    }
    let audit = station.run("audit --number 0").await;
    for command in commands {
        let (code, text) = station.try_run(command).await;
        assert_eq!(code, 4, "{command}: {text}");
    }
    assert!(station.run("-o json cluster set domain radio.example.org").await.contains(r#""changed": false"#));
    assert_eq!(station.run("audit --number 0").await, audit);

    for password in ["a secret from a file", "a second secret"] {
        assert!(station.can_log_in("carla", password).await && station.can_log_in("anna", password).await);
        assert_ne!(station.status_of("PUT /live", "source", password).await, 401);
        std::fs::write(station.folder.path().join("password"), "a second secret").unwrap();
        for command in ["reset-password /live", "dj reset-password /live anna", "user reset-password carla"] {
            station.run(&format!("{command} --password-from password --yes")).await;
        }
    }
    station.daemon.stop().await;
}
