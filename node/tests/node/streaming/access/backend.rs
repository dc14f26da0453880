//! Icecast's URL authentication.

use futures_util::future::join_all;

use super::*;
use crate::auth_backend::{Backend, Form};

const ADD: &str = "listener_add";
const REMOVE: &str = "listener_remove";

/// Sends the same listeners to a server. Returns its requests to the backend, without the values that vary.
async fn requests_of(address: SocketAddr, backend: &Backend) -> Vec<Form> {
    let member = format!("{}User-Agent: Player/1 (ä&b)\r\nCookie: a=b; c\r\n", login("an na", "secret"));
    let mut removes = 0;
    for (target, headers, expected) in [
        ("/live", String::new(), 401),
        ("/live", login("anna", "wrong"), 401),
        ("/live", member, 200),
        ("/live?token=good&x=a%20b+c", String::new(), 200),
    ] {
        assert_eq!(status_of(&open(address, target, &headers).await.1), expected, "{target} {headers} at {address}");
        removes += usize::from(expected == 200);
        backend.wait_for(REMOVE, removes).await;
    }
    let (stream, head) = open(address, "/live", &login("brief", "x")).await;
    assert_eq!(status_of(&head), 200);
    until_closed(stream).await;
    let (removes, adds) = (backend.wait_for(REMOVE, 3).await, backend.forms(ADD));
    assert!(removes[2]["duration"].parse::<u64>().expect("it is a number") >= 1, "{removes:?}");
    assert!(adds[2..].iter().map(|form| &form["client"]).eq(removes.iter().map(|form| &form["client"])));
    let mut forms = [adds, removes].concat();
    for form in &mut forms {
        for varying in ["server", "port", "client", "duration"] {
            form.entry(varying.into()).and_modify(String::clear);
        }
        // Icecast sends an empty login for a listener who has none.
        form.retain(|_, value| value != "Basic Og==");
    }
    forms
}

#[tokio::test(flavor = "multi_thread")]
async fn backend_receives_the_same_requests_as_from_icecast() {
    if !autoradio_skip::require_program("icecast2") {
        return;
    }
    let (theirs, ours) = (Backend::start().await, Backend::start().await);
    let options = [(ADD, &*theirs.url), (REMOVE, &theirs.url), ("headers", "cookie,x-absent"), ("header_prefix", "H.")];
    let options = options.map(|(name, value)| format!(r#"<option name="{name}" value="{value}"/>"#)).concat();
    let (icecast, _sending) =
        icecast_on_air(&format!(r#"<authentication type="url">{options}</authentication>"#)).await;
    let cluster = Cluster::start(1).await;
    let settings = MountSettings {
        auth_forward_headers: vec!["cookie".into(), "x-absent".into()],
        auth_header_prefix: Some("H.".into()),
        ..ours.settings()
    };
    let _air = on_air(&cluster, "/live", settings, 50).await;
    let (expected, sent) =
        tokio::join!(requests_of(icecast.server().address, &theirs), requests_of(http_addr(cluster.context(0)), &ours));
    assert_eq!(sent, expected);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backend_hears_once_of_an_hls_player_and_of_a_redirected_listener() {
    let (cluster, backend) = (Cluster::start(3).await, Backend::start().await);
    let _air = on_air(&cluster, "/live", backend.settings(), 470).await;
    new_link_key(&cluster).await;
    assert!(body(cluster.context(0), "/live.m3u?token=good", "").await.contains("/live?token=good"));
    let segment = last_segment(cluster.context(0), "/live.m3u8?token=good", "").await;
    for context in cluster.running() {
        for path in [&segment, "/live.m3u8?token=good", "/live.hls/variants.m3u8?token=good"] {
            assert_eq!(status(context, path, "").await, 200, "{path}");
        }
    }
    let (_, head) = follow(&redirect_from(cluster.context(2), "/live", &login("anna", "secret")).await).await;
    assert_eq!(status_of(&head), 200);
    let listeners = |forms: Vec<Form>| {
        let mut all: Vec<_> = forms.iter().map(|form| ["mount", "user", "client"].map(|it| form[it].clone())).collect();
        all.sort();
        all
    };
    let added = listeners(backend.forms(ADD));
    assert_eq!(added.iter().map(|it| &it[..2]).collect::<Vec<_>>(), [["/live", "anna"], ["/live?token=good", ""]]);
    assert_eq!(status(cluster.context(2), "/live", "").await, 401, "the prompt for a login precedes the redirect");
    assert_eq!(status(cluster.context(1), &segment.replace("good", "bad"), "").await, 401);
    backend.wait_for(REMOVE, 2).await;
    cluster.shutdown().await;
    assert_eq!(listeners(backend.forms(REMOVE)), added);
}

#[tokio::test(flavor = "multi_thread")]
async fn failing_backend_rejects_only_new_listeners_of_its_mount() {
    let (cluster, backend) =
        (Cluster::start_with(1, |_, config| config.max_clients = 10).await, Backend::start().await);
    let context = cluster.context(0);
    let (_, mut sender) = on_air(&cluster, "/live", backend.settings(), 50).await;
    let _other = on_air(&cluster, "/other", backend.settings(), 50).await;
    let mut connected = admitted(context, "/live", &login("anna", "secret")).await;

    let hanging = format!("GET /live HTTP/1.0\r\n{}\r\n", login("hang", ""));
    let waiting = join_all((0..40).map(|_| send(context, &hanging))).await;
    backend.wait_for(ADD, 1 + 32).await;
    admitted(context, "/other", &login("anna", "secret")).await;
    assert_eq!(status(context, "/other", &login("crash", "")).await, 503);
    wait_for_problem(context, "/other: new listeners are rejected", true).await;
    for response in join_all(waiting.into_iter().map(until_closed)).await {
        assert!(status_of(&response) == 503 && response.contains("authentication server"), "{response}");
    }
    wait_for_problem(context, "no response within 10s", true).await;
    sender.write_all(&frames(50..60)).await.unwrap();
    assert!(read_to(&mut connected, "<55>").await.ends_with("<55>"));

    admitted(context, "/other", &login("anna", "secret")).await;
    wait_for_problem(context, "/other:", false).await;
    let auth_url = Some(format!("http://{}/hidden-path", crate::support::free_addr()));
    edit(context, "/live", MountSettings { auth_url, ..Default::default() }).await;
    wait_for_status(context, "/live", &login("anna", "secret"), 503).await;
    wait_for_problem(context, "refused", true).await;
    wait_for_problem(context, "no response", false).await;
    wait_for_problem(context, "hidden-path", false).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listener_who_is_granted_no_time_gets_no_audio() {
    let (cluster, backend) = (Cluster::start(1).await, Backend::start().await);
    let _air = on_air(&cluster, "/live", backend.settings(), 50).await;
    for range in ["", "Range: bytes=0-1\r\n"] {
        assert_eq!(status(cluster.context(0), "/live", &(login("spent", "") + range)).await, 403, "{range}");
    }
    backend.wait_for(REMOVE, 2).await;
    cluster.shutdown().await;
}
