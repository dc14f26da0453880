//! A bad change stops at the first node (invariant 19).

use autoradio_proto::{admin::StatusRequest, keep::RestartNowRequest};
use rustix::process::Signal;

use super::service::Service;
use crate::support::eventually;

async fn wait_for_status(service: &mut Service, text: &str) {
    eventually(text, async || {
        assert!(!service.has_ended(), "the node has exited");
        service.notifications.contains(text).then_some(())
    })
    .await;
}

async fn wait_for_end(service: &mut Service) {
    eventually("the node exits", async || service.has_ended().then_some(())).await;
}

#[tokio::test]
async fn typo_stops_no_node_and_a_failed_start_stops_only_one() {
    let mut services = Service::cluster(3);
    for service in &mut services {
        service.configure("AUTORADIO_MAX_CLIENTS=many\n");
        service.signal(Signal::USR2);
        wait_for_status(service, "its next start would fail").await;
    }
    eventually("the status names every node", async || {
        let problems = services[0].admin().await.status(StatusRequest {}).await.unwrap().into_inner().problems;
        (problems.iter().filter(|it| it.contains("does not restart") && it.contains("many")).count() == 3).then_some(())
    })
    .await;
    let refusal = services[1].keep().restart_now(RestartNowRequest {}).await.unwrap_err();
    assert!(refusal.message().contains("the next start would fail"), "{refusal}");

    // The first node exits, and nothing starts it again.
    services[0].configure("");
    wait_for_end(&mut services[0]).await;
    for service in &mut services[1..] {
        service.configure("");
        wait_for_status(service, "restarts only after n0 is healthy again").await;
    }
    services[1].keep().restart_now(RestartNowRequest {}).await.unwrap();
    wait_for_end(&mut services[1]).await;
    assert!(services[1].stored.is_some(), "it has handed its connections over");

    assert!(!services[2].has_ended());
    services[2].signal(Signal::TERM);
    wait_for_end(&mut services[2]).await;
}

#[tokio::test]
async fn node_that_dies_soon_after_its_restart_holds_back_the_last_one() {
    let mut services = Service::cluster(3);
    for service in &mut services[..2] {
        service.signal(Signal::USR2);
        wait_for_end(service).await;
        service.start();
    }
    services[0].signal(Signal::KILL);
    services[2].signal(Signal::USR2);
    wait_for_status(&mut services[2], "restarts only after n0 is healthy again").await;
}
