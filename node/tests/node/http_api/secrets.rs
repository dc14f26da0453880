//! Calls every route and RPC, taken from their definitions, as callers who must learn nothing private.

use std::{net::SocketAddr, time::Duration};

use autoradio_icy::{head::basic_authorization, route::table::ROUTES};
use autoradio_node::{
    config::Config,
    daemon::{Daemon, Start},
};
use autoradio_proto::{
    admin::{CreateApiTokenRequest, logins_client::LoginsClient},
    etcd::etcdserverpb::{AuthenticateRequest, auth_client::AuthClient},
};
use futures_util::{StreamExt, stream};
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MethodDescriptor, Value as Field, prost::Message};
use rustix::{process::Uid, thread::set_thread_uid};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use super::{Client, mp3, stations::upload, text};
use crate::{
    setup::by_socket,
    support::{TIMEOUT, config_with_socket, eventually, free_addr},
};

/// Everything private contains this. No request does, so no answer can repeat it.
const MARK: &str = "planted";
/// The private mount that the requests name.
const PRIVATE: &str = "/members";
/// How long a response that has begun is read, because some never end.
const READ_TIME: Duration = Duration::from_millis(150);

#[derive(Clone, Debug, Default)]
struct Caller {
    name: &'static str,
    /// The account that owns the caller's sockets, if the test can choose it.
    uid: Option<u32>,
    basic: Option<String>,
    ticket: Option<String>,
    etcd_token: Option<String>,
}

impl Caller {
    async fn connect(&self, to: SocketAddr) -> TcpStream {
        let uid = self.uid;
        // The kernel gives a socket to the account of the thread that opens it.
        let open = move || {
            uid.map(Uid::from_raw).into_iter().try_for_each(set_thread_uid).expect("root can change its account");
            std::net::TcpStream::connect(to).expect("the port is open")
        };
        let stream = std::thread::spawn(open).join().expect("the thread connects");
        stream.set_nonblocking(true).expect("the socket is open");
        TcpStream::from_std(stream).expect("the socket is open")
    }

    async fn http(&self, to: SocketAddr, line: &str) -> Vec<u8> {
        let bearer =
            self.ticket.as_ref().filter(|_| line.contains("/api/v1/")).map(|ticket| format!("Bearer {ticket}"));
        let login = bearer.or(self.basic.clone()).map(|it| format!("Authorization: {it}\r\n")).unwrap_or_default();
        let body = if line.starts_with("GET") { "" } else { "{}" };
        let head = format!("Host: 127.0.0.1\r\nConnection: close\r\nContent-Type: application/json\r\n{login}");
        let request = format!("{line} HTTP/1.1\r\n{head}Content-Length: {}\r\n\r\n{body}", body.len());
        let (mut stream, mut answer) = (self.connect(to).await, Vec::new());
        stream.write_all(request.as_bytes()).await.expect("the node reads");
        let first =
            timeout(TIMEOUT, stream.read_buf(&mut answer)).await.unwrap_or_else(|_| panic!("no answer to {line}"));
        first.unwrap_or_else(|error| panic!("{line}: {error}"));
        let _rest = timeout(READ_TIME, stream.read_to_end(&mut answer)).await;
        answer
    }

    /// Returns the headers, the messages and the trailers.
    async fn rpc(&self, to: SocketAddr, method: &MethodDescriptor) -> Vec<u8> {
        let (sender, connection) = h2::client::handshake(self.connect(to).await).await.expect("HTTP/2 starts");
        let _connection = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(connection));
        let uri = format!("http://{to}/{}/{}", method.parent_service().full_name(), method.name());
        let request = hyper::Request::post(uri).header("content-type", "application/grpc").header("te", "trailers");
        let request = self.etcd_token.iter().fold(request, |request, token| request.header("token", token));
        let mut sender = sender.ready().await.expect("the connection is open");
        let (response, mut body) =
            sender.send_request(request.body(()).expect("it is valid"), false).expect("it is sent");
        let message = request_for(method);
        let length = u32::try_from(message.len()).expect("it is short").to_be_bytes();
        // The node may refuse the call before it reads the message.
        let _sent = body.send_data([&[0], &length[..], &message].concat().into(), true);
        let response = timeout(TIMEOUT, response).await.unwrap_or_else(|_| panic!("no answer to {}", method.name()));
        let (head, mut body) = response.unwrap_or_else(|error| panic!("{}: {error}", method.name())).into_parts();
        let mut answer = format!("{:?}", head.headers).into_bytes();
        let read = async {
            while let Some(Ok(data)) = body.data().await {
                answer.extend(data);
            }
            answer.extend(format!("{:?}", body.trailers().await).bytes());
        };
        let _ended = timeout(READ_TIME, read).await;
        answer
    }
}

/// A request that asks for the private mount, or for all of the cluster's keys.
fn request_for(method: &MethodDescriptor) -> Vec<u8> {
    let mut message = DynamicMessage::new(method.input());
    for field in method.input().fields().filter(|field| !field.is_list()) {
        let value = match (field.name(), field.kind()) {
            ("mount" | "name", Kind::String) if !method.name().starts_with("List") => Field::String(PRIVATE.into()),
            ("key", Kind::Bytes) => Field::Bytes("autoradio/".into()),
            ("range_end", Kind::Bytes) => Field::Bytes("autoradio0".into()),
            _ => continue,
        };
        message.set_field(&field, value);
    }
    message.encode_to_vec()
}

fn filled(template: &str) -> String {
    let path = template.replace("{mount}", &PRIVATE[1..]).replace("{station}", "1").replace("{sid}", "1");
    let parts =
        path.split('{').map(|part| part.split_once('}').map_or(part.to_owned(), |(_, rest)| format!("1{rest}")));
    parts.collect()
}

/// The request lines of the HTTP port, with and without the private mount in their query. The logout comes last.
fn http_lines(api: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    for route in ROUTES {
        let path = route.path.to_string();
        // The summary of a route with several commands names them.
        let commands = route.summary.split('`').skip(1).step_by(2).filter(|word| word.chars().all(char::is_alphabetic));
        let paths = commands.map(|command| path.replace("{command}", command)).chain([path.clone()]);
        lines.extend(
            paths.flat_map(|path| route.methods.iter().map(move |method| format!("{method} {}", filled(&path)))),
        );
    }
    for (path, methods) in api["paths"].as_object().expect("the document has paths") {
        let methods = methods.as_object().expect("a path has methods").keys();
        lines.extend(methods.map(|method| format!("{} {}", method.to_uppercase(), filled(path))));
    }
    lines.extend(Vec::from_iter(
        lines.iter().filter(|it| !it.contains(['?', '*'])).map(|it| format!("{it}?mount={PRIVATE}&sid=1")),
    ));
    lines.sort_by_key(|line| (line.starts_with("DELETE /api/v1/session"), line.clone()));
    lines.dedup();
    lines
}

/// Plants private things. Returns the connection of the private mount's source.
async fn plant(owner: &Client, config: &Config) -> TcpStream {
    let create = async |name: &str, settings: Value| {
        owner.send("POST mounts", json!({"name": name, "settings": settings})).await.expect(201)["password"].take()
    };
    let password = create(PRIVATE, json!({"private": true, "sid": 1})).await;
    let relay = json!({"urls": [format!("http://{}/{MARK}-feed", free_addr())], "allow_private": true});
    create(&format!("/{MARK}-hidden"), json!({"hidden": true, "relay": relay})).await;
    create(&format!("/{MARK}-private"), json!({"private": true})).await;
    create("/own", json!({})).await;
    let show = json!({"name": format!("{MARK} show"), "slots": ["daily 00:00-23:59"]});
    owner.send("POST mounts/members/shows", show).await.expect(201);
    owner.send("POST mounts/members/djs", json!({"name": format!("{MARK}-dj")})).await.expect(201);
    upload(owner, &format!("POST tracks?mount={PRIVATE}&path={MARK}/song.mp3&key=k"), &mp3(100)).await.expect(200);
    owner.send("POST playlists", json!({"name": MARK, "mount": PRIVATE})).await.expect(201);
    owner.send("PUT settings/archive-credentials", json!({"value": format!("user:{MARK}-key")})).await.expect(200);

    let source = Caller { basic: Some(basic_authorization("source", text(&password))), ..Caller::default() };
    let (address, login) = (config.http_listen[0], source.basic.clone().unwrap_or_default());
    let mut stream = source.connect(address).await;
    let head =
        format!("PUT {PRIVATE} HTTP/1.1\r\nHost: a\r\nAuthorization: {login}\r\nContent-Type: audio/mpeg\r\n\r\n");
    stream.write_all(&[head.as_bytes(), &mp3(200)].concat()).await.expect("the node reads");
    eventually("the owner sees the title and the relay's problem", async || {
        source.http(address, &format!("GET /admin/metadata?mode=updinfo&mount={PRIVATE}&song={MARK}-title")).await;
        stream.write_all(&mp3(4)).await.expect("the source is connected");
        let relay = owner.call(&format!("GET mounts/{MARK}-hidden")).await.body;
        let seen = [owner.call("GET mounts").await.body, relay].concat();
        ["title", "feed: cannot connect"]
            .iter()
            .all(|it| String::from_utf8_lossy(&seen).contains(&format!("{MARK}-{it}")))
            .then_some(())
    })
    .await;
    stream
}

async fn with_password(owner: &Client, name: &'static str, password: &Value) -> Caller {
    let session = owner.with_bearer(None).send("POST session", json!({"username": name, "password": password})).await;
    let ticket = Some(text(&session.expect(200)["ticket"]).to_owned());
    Caller { name, basic: Some(basic_authorization(name, text(password))), ticket, ..Caller::default() }
}

async fn callers(owner: &Client, config: &Config) -> [Caller; 4] {
    let dj = owner.send("POST mounts/own/djs", json!({"name": "dj"})).await.expect(201);
    let user =
        owner.send("POST users", json!({"name": "operator", "role": "operator", "prefix": "/own"})).await.expect(201);
    let login = AuthenticateRequest { name: "operator".into(), password: text(&user["password"]).into() };
    let mut auth = AuthClient::connect(config.client_urls[0].clone()).await.expect("the port is open");
    let etcd_token = Some(auth.authenticate(login).await.expect("the operator logs in").into_inner().token);
    [
        Caller { name: "an anonymous caller", ..Caller::default() },
        Caller {
            name: "a local account",
            uid: rustix::process::geteuid().is_root().then_some(65_534),
            ..Caller::default()
        },
        with_password(owner, "dj", &dj["password"]).await,
        Caller { etcd_token, ..with_password(owner, "operator", &user["password"]).await },
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn no_route_or_rpc_reveals_anything_private() {
    let dir = tempfile::tempdir().unwrap();
    let config = Config { trusted_networks: Vec::new(), ..config_with_socket(dir.path(), "n0") };
    let daemon = Daemon::open(config.clone()).await.unwrap();
    daemon.start(Start::Init).await.unwrap();
    let request = CreateApiTokenRequest { role: "owner".into(), ..Default::default() };
    let token = LoginsClient::new(by_socket(&config)).create_api_token(request).await.unwrap().into_inner().secret;
    let owner = Client { address: config.http_listen[0], bearer: Some(token) };
    let mut source = plant(&owner, &config).await;
    let _source = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(async move {
        while source.write_all(&mp3(10)).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(261)).await;
        }
    }));

    let (http, client_port) = (config.http_listen[0], config.client_listen[0]);
    let pages = ["/health", "/metrics", "/version", "/v2/members"].map(|path| (client_port, format!("GET {path}")));
    let lines = http_lines(&owner.call("GET openapi.json").await.expect(200));
    let lines = Vec::from_iter(pages.into_iter().chain(lines.into_iter().map(|line| (http, line))));
    let pool = DescriptorPool::decode(autoradio_proto::DESCRIPTORS).unwrap();
    let methods = Vec::from_iter(pool.services().flat_map(|service| Vec::from_iter(service.methods())));
    assert!(lines.len() > 400 && methods.len() > 100, "{} lines, {} methods", lines.len(), methods.len());

    let mut leaks = Vec::new();
    for caller in &callers(&owner, &config).await {
        let rpcs =
            stream::iter(&methods).map(async |it| (it.full_name().to_owned(), caller.rpc(client_port, it).await));
        let routes = stream::iter(&lines).map(async |(to, line)| (line.clone(), caller.http(*to, line).await));
        let answers: Vec<_> = rpcs.buffered(4).chain(routes.buffered(4)).collect().await;
        let count = |text: &str| answers.iter().filter(|(_, it)| String::from_utf8_lossy(it).contains(text)).count();
        assert_eq!(count("\"grpc-status\": \"0\"") > 5, caller.etcd_token.is_some(), "{}", caller.name);
        assert!(count("/own") > 0, "{} sees what is public", caller.name);
        for (request, answer) in &answers {
            let answer = String::from_utf8_lossy(answer);
            leaks.extend(answer.find(MARK).map(|at| format!("{}: {request}: {:.60}", caller.name, &answer[at..])));
        }
    }
    assert!(leaks.is_empty(), "{leaks:#?}");
    daemon.stop().await;
}
