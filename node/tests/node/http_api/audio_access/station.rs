//! A station with a private mount, a copy of it and a public mount, and one caller of each kind.

use autoradio_cluster::peer::endpoint;
use autoradio_icy::head::basic_authorization;
use autoradio_node::context::Context;
use autoradio_proto::etcd::etcdserverpb::{
    AuthRoleAddRequest, AuthRoleGrantPermissionRequest, AuthUserAddRequest, AuthUserGrantRoleRequest,
    AuthenticateRequest, auth_client::AuthClient,
};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    task::JoinSet,
    time::{Duration, interval, timeout},
};
use tonic::transport::Channel;

use super::super::{Client, mp3, text};
use crate::{
    connection::{connect, status_of, until_closed},
    support::{Cluster, TIMEOUT, eventually},
};

/// Needs a signed link or an account, and is recorded. The DJ `anna` sends to it.
pub(super) const PRIVATE: &str = "/members/live";
/// Is transcoded from [`PRIVATE`], and is recorded. An encoder stands in for liquidsoap.
pub(super) const COPY: &str = "/dj/copy";
/// Is public, and has the other two as its variants.
pub(super) const OWN: &str = "/dj/own";

/// The kinds of callers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Anonymous,
    /// Has a signed link for [`PRIVATE`].
    LinkHolder,
    /// Has a listener account of [`PRIVATE`].
    Subscriber,
    Viewer,
    /// Operates the mounts below `/dj/`, which include the copy.
    OtherOperator,
    /// Operates all mounts.
    Operator,
    Owner,
    /// The DJ who sends to [`PRIVATE`].
    Dj,
    /// Another DJ of that mount.
    OtherDj,
    /// Has the password of [`OWN`].
    Panel,
    /// An etcd user with a permission on all keys.
    Application,
}

/// A caller, who presents every credential that they have.
pub(super) struct Caller {
    pub(super) kind: Kind,
    pub(super) api: Client,
    pub(super) query: String,
    login: Option<(String, String)>,
    etcd_token: Option<String>,
}

impl Caller {
    pub(super) fn rpc<T>(&self, message: T) -> tonic::Request<T> {
        let mut request = tonic::Request::new(message);
        if let Some(token) = &self.etcd_token {
            request.metadata_mut().insert("token", token.parse().expect("a token is ASCII"));
        }
        request
    }
}

pub(super) struct Station {
    cluster: Cluster,
    pub(super) owner: Client,
    is_auth_on: bool,
    /// The password of [`OWN`].
    own_password: String,
    dj_password: String,
    /// The values of `{segment}` for the private mount and its copy, and of `{show}`.
    recorded: [String; 3],
    /// Further placeholders, with their values.
    pub(super) placeholders: Vec<(&'static str, String)>,
    encoders: JoinSet<()>,
}

pub(super) fn api_path(mount: &str) -> String {
    mount[1..].replace('/', "%2F")
}

impl Station {
    /// Returns when both protected mounts have recorded segments, and the DJ's show is listed.
    pub(super) async fn start(is_auth_on: bool) -> Self {
        let cluster = Cluster::start(1).await;
        let (owner, encoders) = (Client::owner(cluster.context(0)).await, JoinSet::new());
        let (own_password, dj_password, recorded, placeholders) = Default::default();
        let mut station =
            Self { cluster, owner, is_auth_on, own_password, dj_password, recorded, placeholders, encoders };
        let transcode = json!({ "source": PRIVATE, "codec": "mp3" });
        // The encoders send silence, which would not count as a show.
        let private = json!({ "private": true, "record_s": 3600, "rewind_s": 3600, "sid": 1, "silence_after_ms": 0 });
        station.create(PRIVATE, private).await;
        let copy = json!({ "transcode": transcode, "record_s": 3600, "rewind_s": 3600, "sid": 2 });
        let copy_password = station.create(COPY, copy).await;
        station.create("/dj/idle", json!({ "transcode": transcode })).await;
        station.own_password = station.create(OWN, json!({ "variants": [PRIVATE, COPY] })).await;
        station.dj_password = station.add_dj("anna").await;
        station.owner.raw("PUT files/night.mp3", &[], mp3(3)).await.expect(200);
        station.add_application().await;
        station.feed(PRIVATE, "anna", &station.dj_password.clone()).await;
        station.feed(COPY, "source", &copy_password).await;
        station.feed(OWN, "source", &station.own_password.clone()).await;
        station.owner.send("PUT auth", json!({ "enabled": is_auth_on })).await.expect(200);
        let listener = station.link_holder(&station.owner, PRIVATE).await;
        for (index, mount) in [PRIVATE, COPY].into_iter().enumerate() {
            station.recorded[index] =
                eventually("a segment is recorded", async || station.rewind(&listener, mount).await).await;
        }
        station.recorded[2] = eventually("the show is listed", async || {
            let listed = station.owner.call("GET mounts/members%2Flive/recordings").await.expect(200);
            let show = listed["shows"].get(0)?;
            Some(format!("from_ms={}&until_ms={}", show["from_ms"], show["until_ms"]))
        })
        .await;
        station
    }

    pub(super) fn context(&self) -> &Context {
        self.cluster.context(0)
    }

    pub(super) fn channel(&self) -> Channel {
        endpoint(&self.context().config.client_urls[0]).expect("it is a URL").connect_lazy()
    }

    /// Creates a mount, and returns its password.
    pub(super) async fn create(&self, name: &str, settings: Value) -> String {
        let created = self.owner.send("POST mounts", json!({ "name": name, "settings": settings })).await;
        text(&created.expect(201)["password"]).into()
    }

    /// Adds a DJ to the private mount, and returns the password.
    pub(super) async fn add_dj(&self, name: &str) -> String {
        text(&self.owner.send("POST mounts/members%2Flive/djs", json!({ "name": name })).await.expect(201)["password"])
            .into()
    }

    /// Starts an encoder that sends two segments at once, and then continues in real time.
    pub(super) async fn feed(&mut self, mount: &str, user: &str, password: &str) {
        let login = basic_authorization(user, password);
        let request =
            format!("PUT {mount} HTTP/1.1\r\nHost: a\r\nAuthorization: {login}\r\nContent-Type: audio/mpeg\r\n\r\n");
        let (mut stream, status) = self.send(&request).await;
        assert_eq!(status, 200, "{mount}");
        self.encoders.spawn(async move {
            let (mut ticks, mut frames) = (interval(Duration::from_millis(261)), 470);
            while stream.write_all(&mp3(std::mem::replace(&mut frames, 10))).await.is_ok() {
                ticks.tick().await;
            }
        });
    }

    async fn add_application(&self) {
        let (mut auth, name) = (AuthClient::new(self.channel()), || "app".to_owned());
        let all = autoradio_proto::etcd::authpb::Permission { perm_type: 2, key: "\0".into(), range_end: "\0".into() };
        auth.user_add(AuthUserAddRequest { name: name(), password: name(), ..Default::default() })
            .await
            .expect("added");
        auth.role_add(AuthRoleAddRequest { name: name() }).await.expect("added");
        auth.role_grant_permission(AuthRoleGrantPermissionRequest { name: name(), perm: Some(all) })
            .await
            .expect("granted");
        auth.user_grant_role(AuthUserGrantRoleRequest { user: name(), role: name() }).await.expect("granted");
    }

    pub(super) fn anonymous(&self) -> Caller {
        let api = self.owner.with_bearer(None);
        Caller { kind: Kind::Anonymous, api, query: String::new(), login: None, etcd_token: None }
    }

    /// A listener with a link that `signer` has created.
    pub(super) async fn link_holder(&self, signer: &Client, mount: &str) -> Caller {
        let link = signer.send(&format!("POST mounts/{}/links", api_path(mount)), json!({ "valid_s": 3600 })).await;
        Caller { kind: Kind::LinkHolder, query: text(&link.expect(200)["query"]).into(), ..self.anonymous() }
    }

    /// A caller who logs in wherever this name and password are accepted.
    pub(super) async fn with_password(&self, kind: Kind, name: &str, password: &str) -> Caller {
        let mut caller = Caller { kind, login: Some((name.into(), password.into())), ..self.anonymous() };
        if !matches!(kind, Kind::Subscriber | Kind::Panel) {
            let session = caller.api.send("POST session", json!({ "username": name, "password": password })).await;
            caller.api = caller.api.with_bearer(Some(text(&session.expect(200)["ticket"])));
        }
        if self.is_auth_on && !matches!(kind, Kind::Subscriber | Kind::Panel | Kind::Dj | Kind::OtherDj) {
            let request = AuthenticateRequest { name: name.into(), password: password.into() };
            let reply = AuthClient::new(self.channel()).authenticate(request).await.expect("the user logs in");
            caller.etcd_token = Some(reply.into_inner().token);
        }
        caller
    }

    pub(super) async fn user(&self, kind: Kind, role: &str, prefix: &str) -> Caller {
        let name = format!("{kind:?}");
        let user = self.owner.send("POST users", json!({ "name": name, "role": role, "prefix": prefix })).await;
        self.with_password(kind, &name, text(&user.expect(201)["password"])).await
    }

    pub(super) async fn panel(&self) -> Caller {
        self.with_password(Kind::Panel, "source", &self.own_password).await
    }

    pub(super) async fn dj(&self) -> Caller {
        self.with_password(Kind::Dj, "anna", &self.dj_password).await
    }

    pub(super) async fn callers(&self) -> Vec<Caller> {
        let account =
            self.owner.send("POST mounts/members%2Flive/accounts", json!({ "name": "sub" })).await.expect(201);
        vec![
            self.anonymous(),
            self.link_holder(&self.owner, PRIVATE).await,
            self.with_password(Kind::Subscriber, "sub", text(&account["password"])).await,
            self.user(Kind::Viewer, "viewer", "").await,
            self.user(Kind::OtherOperator, "operator", "/dj/").await,
            self.user(Kind::Operator, "operator", "/").await,
            self.user(Kind::Owner, "owner", "").await,
            self.dj().await,
            self.with_password(Kind::OtherDj, "bob", &self.add_dj("bob").await).await,
            self.panel().await,
            self.with_password(Kind::Application, "app", "app").await,
        ]
    }

    /// Replaces the placeholders of a request for `mount`.
    pub(super) fn fill(&self, template: &str, mount: &str) -> String {
        let (index, now_ms) = (usize::from(mount == COPY), autoradio_cluster::trust::now_ms());
        let values = [
            ("{mount}", mount.to_owned()),
            ("{api-mount}", api_path(mount)),
            ("{sid}", (index + 1).to_string()),
            ("{segment}", self.recorded[index].clone()),
            ("{show}", self.recorded[2].clone()),
            ("{range}", format!("from_ms={}&until_ms={now_ms}", now_ms - 3_600_000)),
        ];
        values
            .iter()
            .chain(&self.placeholders)
            .fold(template.to_owned(), |text, (name, value)| text.replace(name, value))
    }

    /// Sends a request. Returns the connection after the response's head, and the status.
    async fn send(&self, request: &str) -> (TcpStream, u16) {
        let mut stream = connect(self.owner.address, request).await;
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            // A request for a missing segment waits for almost as long as `TIMEOUT`.
            head.push(timeout(2 * TIMEOUT, stream.read_u8()).await.expect("the node responds").expect("with a head"));
        }
        (stream, status_of(&String::from_utf8_lossy(&head)))
    }

    /// Sends a GET to the HTTP port, with further header lines.
    pub(super) async fn open(&self, caller: &Caller, target: &str, more: &str) -> (TcpStream, u16) {
        let login = caller
            .login
            .iter()
            .map(|(user, password)| format!("Authorization: {}\r\n", basic_authorization(user, password)));
        let (login, separator) = (login.collect::<String>(), if target.contains('?') { '&' } else { '?' });
        self.send(&format!("GET {target}{separator}{} HTTP/1.0\r\n{login}{more}\r\n", caller.query)).await
    }

    /// Returns the status and the body of a GET.
    pub(super) async fn get(&self, caller: &Caller, target: &str) -> (u16, String) {
        let (stream, status) = self.open(caller, target, "").await;
        (status, until_closed(stream).await)
    }

    /// The name of the first segment to which the caller can rewind, without its query.
    pub(super) async fn rewind(&self, caller: &Caller, mount: &str) -> Option<String> {
        let (status, playlist) = self.get(caller, &format!("{mount}.hls/rewind.m3u8")).await;
        let uri = playlist.lines().find(|line| status == 200 && !line.starts_with('#'))?;
        Some(uri.trim_start_matches("./").split('?').next()?.to_owned())
    }

    pub(super) async fn stop(self) {
        drop(self.encoders);
        self.cluster.shutdown().await;
    }
}
