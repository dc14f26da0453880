//! Weekly slots of DJs. A slot lasts whole minutes, so the tests give a DJ the whole week and limit it with dates.

use std::time::Duration;

use autoradio_machine::MountName;
use autoradio_placement::failover::fallback::has_waiting_source;
use autoradio_proto::admin::{
    ApplyMountsRequest, CreateDjRequest, DjInfo, DjSettings, EditDjRequest, WantedDj, WantedDjs, WantedMount,
    ops_client::OpsClient,
};
use jiff::{Timestamp, tz::TimeZone};
use tokio::task::JoinHandle;
use tonic::Code;

use super::*;

fn now_ms() -> u64 {
    Timestamp::now().as_millisecond().unsigned_abs()
}

async fn add_dj(context: &Context, name: &str, slot: &str, from_ms: Option<u64>) -> MountLogin {
    let dj = DjInfo { name: name.into(), slots: vec![slot.into()], from_ms, ..DjInfo::default() };
    let request = CreateDjRequest { mount: "/live".into(), dj: Some(dj), ..Default::default() };
    let create = async || admin(context).await.create_dj(request.clone()).await.ok();
    let reply = eventually("the DJ is added", create).await.into_inner();
    MountLogin { login: basic_authorization(name, reply.password) }
}

async fn edit(context: &Context, name: &str, changes: EditDjRequest) -> Result<DjInfo, Code> {
    let request = EditDjRequest { mount: "/live".into(), name: name.into(), ..changes };
    let reply = admin(context).await.edit_dj(request).await.map_err(|status| status.code())?;
    Ok(reply.into_inner().dj.expect("the reply has the DJ"))
}

fn change(settings: DjSettings) -> EditDjRequest {
    EditDjRequest { settings: Some(settings), ..EditDjRequest::default() }
}

/// Sends frames that end in `mark` in real time. The task ends when the node closes the connection.
async fn send_live(context: &Context, login: &MountLogin, mark: &str) -> JoinHandle<()> {
    let (mut stream, frame) = (source(context, login, "/live", "").await, mp3(mark));
    tokio::spawn(async move {
        let mut ticks = tokio::time::interval(Duration::from_micros(26_122));
        while stream.write_all(&frame).await.is_ok() {
            ticks.tick().await;
        }
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn early_dj_waits_and_replaces_a_source_of_equal_priority_for_the_slot() {
    let cluster = Cluster::start(2).await;
    let (context, other) = (cluster.context(0), cluster.context(1));
    let studio = create(context, "/live", MountSettings::default()).await;
    let login = add_dj(other, "anna", "daily 00:00-24:00", Some(now_ms() + 1_800_000)).await;
    let anna = send_live(other, &login, "anna;").await;
    let name = MountName::parse("/live").unwrap();
    eventually("the DJ waits", async || has_waiting_source(&context.view.now(), &name).then_some(())).await;
    get_as(other, &login, "/admin/metadata?mode=updinfo&mount=/live&song=Opening").await;
    assert!(context.raft.catalog().origins.is_empty(), "an early DJ must not take the empty mount");

    let automation = send_live(context, &studio, "studio;").await;
    let (mut heard, _) = listener(context, "/live", "").await;
    assert!(!read_to(&mut heard, "studio;").await.contains("anna;"));
    let start_ms = now_ms() + 300;
    edit(context, "anna", change(DjSettings { from_ms: Some(start_ms), ..Default::default() })).await.unwrap();
    assert!(read_to(&mut heard, "anna;").await.ends_with("anna;"));
    assert!(now_ms() >= start_ms);
    wait_for_page(context, &studio, "/status.json", "Opening").await;

    edit(context, "anna", change(DjSettings { until_ms: Some(now_ms()), ..Default::default() })).await.unwrap();
    timeout(TIMEOUT, anna).await.expect("the DJ is disconnected").unwrap();
    assert!(read_to(&mut heard, "studio;").await.ends_with("studio;"));
    assert!(!automation.is_finished(), "the replaced source stays connected");
    automation.abort();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn guesses_are_limited_only_for_a_password_that_a_dj_has_chosen() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let own = create(context, "/live", MountSettings::default()).await;
    let ben = add_dj(context, "ben", "daily 00:00-24:00", None).await;
    let password_hash = autoradio_cluster::password::hash("a chosen password".into()).await.unwrap();
    let items = vec![WantedDj { name: "anna".into(), password_hash, ..Default::default() }];
    let mounts = vec![WantedMount { name: "/live".into(), djs: Some(WantedDjs { items }), ..Default::default() }];
    let mut ops = OpsClient::connect(context.config.client_urls[0].clone()).await.unwrap();
    ops.apply_mounts(ApplyMountsRequest { mounts, ..Default::default() }).await.unwrap();
    let put = async |login: String| {
        round_trip(context, &format!("PUT /live HTTP/1.1\r\nAuthorization: {login}\r\n\r\n")).await
    };
    for name in ["anna", "ben"].repeat(5) {
        assert!(put(basic_authorization(name, "wrong")).await.contains(" 401 "));
    }
    assert!(put(basic_authorization("anna", "a chosen password")).await.contains("too many wrong passwords"));
    for login in [own, ben] {
        assert!(!get_as(context, &login, "/admin/metadata?mount=/live&mode=updinfo&song=a").await.contains(" 503 "));
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn edit_changes_the_slots_and_keeps_the_password() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    create(context, "/live", MountSettings::default()).await;
    let day = TimeZone::UTC.to_datetime(Timestamp::now()).weekday().wrapping_add(3);
    let login = add_dj(context, "anna", &format!("{day:?} 8-10pm"), None).await;
    let put = format!("PUT /live HTTP/1.1\r\nAuthorization: {}\r\n\r\n", login.login);
    let response = round_trip(context, &put).await;
    assert!(response.contains(" 403 Outside your time slot") && response.contains(" 22:00 (UTC)"), "{response}");

    let slots = |texts: &[&str]| {
        change(DjSettings { slots: texts.iter().map(|it| (*it).into()).collect(), ..Default::default() })
    };
    let clear = |what: &str, edit| EditDjRequest { clear: vec![what.into()], ..edit };
    let edited = edit(context, "anna", slots(&["sunday 11pm-1am", "Tue 20-22"])).await.unwrap();
    assert_eq!(edited.slots, ["Tue 20:00-22:00", "Sun 23:00-01:00"]);
    for invalid in [
        slots(&["Tue 20-22", "Tue 20"]),
        slots(&["daily 1-2", "daily 3-4", "daily 5-6", "daily 7-8", "Mon 9-10"]),
        clear("slots", slots(&["Tue 20-22"])),
        clear("password", slots(&[])),
        change(DjSettings { priority: Some(101), ..Default::default() }),
    ] {
        assert_eq!(edit(context, "anna", invalid).await, Err(Code::InvalidArgument));
    }
    assert_eq!(edit(context, "ben", slots(&["Tue 20-22"])).await, Err(Code::NotFound));
    let raised = edit(context, "anna", change(DjSettings { priority: Some(5), ..Default::default() })).await;
    let settings = edited.settings.clone().map(|settings| DjSettings { priority: Some(5), ..settings });
    assert_eq!(raised, Ok(DjInfo { priority: 5, settings, ..edited }));
    assert!(edit(context, "anna", clear("slots", slots(&[]))).await.unwrap().slots.is_empty());
    assert!(round_trip(context, &put).await.contains(" 403 Outside your time slot"), "a DJ without times has no time");
    edit(context, "anna", change(DjSettings { any_time: Some(true), ..Default::default() })).await.unwrap();
    source(context, &login, "/live", "").await;
    cluster.shutdown().await;
}
