//! Sessions of the console, and the transport of the HTTP API.

use autoradio_launcher::Settled;
use autoradio_proto::admin::{AddUserRequest, SetSettingRequest, people_client::PeopleClient};
use serde_json::{Value, json};

use super::{sender::frames, *};

/// The status, head and JSON body of a response. The body is null if it is not JSON.
struct Reply {
    status: u16,
    head: String,
    json: Value,
}

impl Reply {
    /// The status and the problem's code.
    fn problem(&self) -> (u16, &str) {
        (self.status, self.json["code"].as_str().unwrap_or_default())
    }

    /// The header that sends this response's cookie back.
    fn cookie(&self) -> String {
        let value = self.head.lines().find_map(|line| line.strip_prefix("set-cookie: ")).expect("a cookie is set");
        format!("Cookie: {}|", value.split(';').next().unwrap_or_default())
    }

    fn text(&self, field: &str) -> &str {
        self.json[field].as_str().expect("the field is a string")
    }
}

/// Sends a request. Each of the `headers` ends in `|`.
async fn call(context: &Context, line: &str, headers: &str, body: &str) -> Reply {
    let head = format!("{line} HTTP/1.1|Host: radio.test|Connection: close|Content-Length: {}|{headers}|", body.len());
    let text = round_trip(context, &(head.replace('|', "\r\n") + body)).await;
    let (head, body) = text.split_once("\r\n\r\n").expect("the response has a head");
    let status = head[9..12].parse().expect("the response has a status");
    Reply { status, head: head.to_owned(), json: serde_json::from_str(body).unwrap_or_default() }
}

async fn log_in(context: &Context, headers: &str, body: &Value) -> Reply {
    call(context, "POST /api/v1/session", &format!("Content-Type: application/json|{headers}"), &body.to_string()).await
}

async fn set(context: &Context, name: &str, value: &str) {
    let request = SetSettingRequest { name: name.into(), value: value.into() };
    eventually("the setting is accepted", async || admin(context).await.set_setting(request.clone()).await.ok()).await;
}

/// Adds an owner, and returns the body with which they log in.
pub(super) async fn add_owner(context: &Context, name: &str) -> Value {
    set(context, "station-name", "Test FM").await;
    let mut people = PeopleClient::connect(context.config.client_urls[0].clone()).await.expect("the port is open");
    let request = AddUserRequest { name: name.into(), role: "owner".into(), ..Default::default() };
    let password = people.add_user(request).await.expect("the user is added").into_inner().password;
    json!({ "username": name, "password": password })
}

#[tokio::test(flavor = "multi_thread")]
async fn session_is_valid_at_every_node_until_logout() {
    let mut cluster = Cluster::start(3).await;
    let [first, second, third] = [0, 1, 2].map(|index| cluster.context(index));
    let password = add_owner(first, "olga").await;
    assert_eq!(call(first, "GET /api/v1/mounts", "", "").await.status, 401);
    assert_eq!(log_in(first, "Origin: http://other.test|", &password).await.problem(), (403, "cross_origin"));
    let session = log_in(first, "Origin: http://radio.test|", &password).await;
    assert!(session.head.contains("; HttpOnly; SameSite=Strict"), "{}", session.head);
    let (cookie, bearer) = (session.cookie(), format!("Authorization: Bearer {}|", session.text("ticket")));
    assert_eq!(call(second, "GET /api/v1/session", &cookie, "").await.text("name"), "olga");
    let from_page = call(third, "GET /api/v1/session", &format!("{bearer}Origin: http://other.test|"), "").await;
    assert!(from_page.status == 200 && from_page.head.contains("access-control-allow-origin: *"), "{}", from_page.head);
    assert_eq!(log_in(third, "", &json!({ "ticket": session.text("ticket") })).await.cookie(), cookie);

    let with_token = format!("{cookie}X-CSRF-Token: {}|", session.text("csrf_token"));
    for (headers, code) in [
        (cookie.clone(), "csrf"),
        (format!("{cookie}X-CSRF-Token: wrong|"), "csrf"),
        (format!("{with_token}Sec-Fetch-Site: same-site|"), "cross_origin"),
    ] {
        assert_eq!(call(second, "DELETE /api/v1/session", &headers, "").await.problem(), (403, code));
    }
    let handshake = format!("{cookie}Upgrade: websocket|Origin: http://other.test|");
    assert_eq!(call(second, "GET /api/v1/session", &handshake, "").await.problem(), (403, "cross_origin"));
    assert_eq!(call(second, "DELETE /api/v1/session", &with_token, "").await.status, 204);
    for (node, headers) in [(first, &cookie), (third, &bearer)] {
        let has_ended = async || (call(node, "GET /api/v1/session", headers, "").await.status == 401).then_some(());
        eventually("the session has ended", has_ended).await;
    }

    let session = log_in(first, "", &password).await;
    cluster.stop_all_but(0).await;
    let alone = cluster.context(0);
    eventually("the majority is lost", async || (!alone.raft.has_majority()).then_some(())).await;
    assert_eq!(log_in(alone, "", &json!({ "ticket": session.text("ticket") })).await.cookie(), session.cookie());
    let headers = format!("{}X-CSRF-Token: {}|", session.cookie(), session.text("csrf_token"));
    let logout = call(alone, "DELETE /api/v1/session", &headers, "").await;
    assert_eq!((logout.status, logout.cookie().as_str()), (503, "Cookie: autoradio_session=|"));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plain_http_guessing_and_metrics_are_restricted() {
    let cluster =
        Cluster::start_with(1, |_, config| config.trusted_proxies = vec!["127.0.0.0/8".parse().unwrap()]).await;
    let context = cluster.context(0);
    let password = add_owner(context, "olga").await;
    let from = |host: u8, scheme: &str| format!("X-Forwarded-For: 192.0.2.{host}|X-Forwarded-Proto: {scheme}|");
    let wrong = json!({ "username": "olga", "password": "wrong" });
    for _ in 0..5 {
        assert_eq!(log_in(context, &from(1, "https"), &wrong).await.status, 401);
    }
    let throttled = log_in(context, &from(1, "https"), &password).await;
    assert!(
        throttled.problem() == (429, "throttled") && throttled.head.contains("retry-after: "),
        "{}",
        throttled.head
    );
    let session = log_in(context, &from(2, "https"), &password).await;
    assert!(session.cookie().contains("__Host-"), "{}", session.head);

    let bearer = format!("Authorization: Bearer {}|", session.text("ticket"));
    let in_clear = from(2, "http") + &bearer;
    assert_eq!(log_in(context, &from(2, "http"), &password).await.problem(), (403, "https_required"));
    assert_eq!(call(context, "GET /api/v1/mounts", &in_clear, "").await.problem(), (403, "https_required"));
    set(context, "insecure-logins", "true").await;
    set(context, "public-metrics", "false").await;
    cluster.settle(Settled::Writes).await;
    for (path, anonymous) in [("/metrics", 401), ("/status.json", 401), ("/status-json.xsl", 200), ("/", 200)] {
        let status = async |headers: &str| call(context, &format!("GET {path}"), headers, "").await.status;
        assert_eq!([status("").await, status(&in_clear).await], [anonymous, 200], "{path}");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn api_has_keep_alive_uploads_and_event_streams() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let session = log_in(context, "", &add_owner(context, "olga").await).await;
    let headers = format!("Host: radio.test\r\nAuthorization: Bearer {}\r\n", session.text("ticket"));
    let mut stream = send(context, &format!("HEAD /api/v1/session HTTP/1.1\r\n{headers}\r\n")).await;
    assert!(head_of(&mut stream).await.contains("Connection: keep-alive"));
    let audio = frames(0..1_000);
    let upload = format!("PUT /api/v1/files/a.mp3 HTTP/1.1\r\n{headers}Expect: 100-continue\r\n");
    stream.write_all(format!("{upload}Content-Length: {}\r\n\r\n", audio.len()).as_bytes()).await.unwrap();
    assert!(head_of(&mut stream).await.starts_with("HTTP/1.1 100 "));
    stream.write_all(&audio).await.unwrap();
    assert!(head_of(&mut stream).await.starts_with("HTTP/1.1 20"));
    drop(stream);
    assert_eq!(call(context, "GET /api/v1/mounts/%00", "", "").await.problem(), (400, "invalid"));

    let browser = call(context, "GET /admin/", "Accept: text/html|", "").await;
    assert!(browser.status == 200 && browser.head.contains("script-src 'self'"), "{}", browser.head);
    assert!(call(context, "GET /admin/", "", "").await.head.contains("www-authenticate: Basic"));

    let mut events = send(context, &format!("GET /api/v1/events HTTP/1.1\r\n{headers}\r\n")).await;
    assert!(read_to(&mut events, "event: status").await.starts_with("HTTP/1.1 200 "));
    context.http.handover.collect(context.http.logs.clone(), || context.raft.catalog()).await.unwrap();
    assert!(read_to(&mut events, "\r\n0\r\n\r\n").await.ends_with("\r\n0\r\n\r\n"), "the stream ends normally");
    assert!(events.read_u8().await.is_err());
    cluster.shutdown().await;
}
