//! Listeners who were admitted to a protected mount stay admitted after a restart.

use autoradio_proto::admin::{AddBansRequest, BanInfo, EditMountRequest};

use super::*;
use crate::{auth_backend::Backend, connection::open};

#[tokio::test]
async fn backend_is_not_asked_again_after_a_restart_and_rules_still_apply() {
    let (mut services, backend) = (Service::cluster(1), Backend::start().await);
    let http = services[0].http;
    let is_served = async || status_of(&open(http, "/a?after=now&token=good", "").await.1) == 200;
    let mp3 = numbered_frames();
    let mut sources = [Source::start(&services[0], "/a", "audio/mpeg", &mp3).await];
    let request = EditMountRequest { name: "/a".into(), settings: Some(backend.settings()), ..Default::default() };
    let mut admin = services[0].admin().await;
    eventually("the cluster accepts the rule", async || admin.edit_mount(request.clone()).await.ok()).await;
    let mut listener = Listener::start(http, "/a?token=good", "User-Agent: plain", mp3).await;
    assert!(is_served().await);

    restart_all(&mut services, &mut sources).await;
    sources[0].send(sources[0].1.len() / 2).await;
    listener.receive_until(50).await;
    assert!(is_served().await);
    assert_eq!([backend.forms("listener_add").len(), backend.forms("listener_remove").len()], [2, 0]);

    let bans = vec![BanInfo { user_agent: "plain".into(), ..Default::default() }];
    let (mut admin, request) = (services[0].admin().await, AddBansRequest { bans, replace: true });
    eventually("the cluster accepts the ban", async || admin.add_bans(request.clone()).await.ok()).await;
    timeout(TIMEOUT, listener.stream.read_to_end(&mut Vec::new())).await.expect("an end").expect("in order");
    let removed = backend.wait_for("listener_remove", 1).await;
    assert_eq!(removed[0]["client"], backend.forms("listener_add")[0]["client"]);
}
