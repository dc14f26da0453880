//! Websites, widgets and podcast apps keep their addresses.

use autoradio_proto::admin::{
    EpisodeEdit, PutShowRequest, ShowSettings, UploadShowAudioRequest, episodes_client::EpisodesClient,
    shows_client::ShowsClient,
};

use super::*;

const GUID: &str = "5f0c3c1e-7a55-4d0b-9d53-0b8f6f2a9c11";
const EPISODES: &str = "/api/station/jazz/public/podcast/p1/episode";

#[tokio::test(flavor = "multi_thread")]
async fn pages_embeds_and_widgets_answer_at_their_old_addresses() {
    let cluster = Cluster::start(1).await;
    let (context, main) = (cluster.context(0), http_addr(cluster.context(0)));
    let _air =
        start_mount(context, "/jazz", MountSettings { shortcode: Some("jazz".into()), ..lasting() }, b"a;").await;
    let kinds = [
        ("", "page"),
        ("/*", "page"),
        ("/embed", "player"),
        ("/history", "player"),
        ("/embed-requests", "player"),
        ("/schedule", "schedule"),
        ("/schedule/embed", "schedule"),
        ("/dj", "dj"),
        ("/playlist.m3u", "m3u"),
        ("/playlist.pls", "pls"),
    ];
    let lines = kinds.map(|(path, kind)| format!("/public/jazz{path} /jazz {kind}"));
    add(context, &lines.each_ref().map(String::as_str)).await;
    for (paths, expected, may_be_framed) in [
        (" / /podcasts /ondemand /podcast/p1/episodes", "/?station=/jazz", false),
        ("/embed /history /embed-requests", "/player.html?mount=/jazz", true),
        ("/schedule /schedule/embed", "/api/schedule.html?mount=/jazz", true),
        ("/dj", "/admin/", false),
    ] {
        for path in paths.split(' ') {
            assert_eq!(redirect(main, &format!("/public/jazz{path}"), 302).await, expected);
        }
        let (_, head) = wait_for_file(main, expected, "Accept: text/html\r\n").await;
        assert_eq!(head.contains("frame-ancestors *"), may_be_framed, "{expected}: {head}");
    }
    for (path, text) in [
        ("/public/jazz/playlist.m3u", "#EXTM3U"),
        ("/public/jazz/playlist.pls", "[playlist]"),
        ("/api/nowplaying/jazz", r#""shortcode":"jazz""#),
        ("/api/station/jazz/schedule", "[]"),
    ] {
        let body = until_closed(wait_for_file(main, path, "").await.0).await;
        assert!(body.contains(text), "{path}: {body}");
    }
    cluster.shutdown().await;
}

/// Creates the podcast Talk with one episode, and returns the episode's length in bytes.
async fn publish(context: &Context) -> usize {
    let settings = ShowSettings { name: Some("Talk".into()), podcast: Some(true), ..Default::default() };
    let show = PutShowRequest { mount: "/jazz".into(), settings: Some(settings), ..Default::default() };
    ShowsClient::new(channel(context).await).put_show(show).await.expect("the show is created");
    let (audio, mut offset, episodes) = (mp3("").repeat(100), 0, EpisodesClient::new(channel(context).await));
    loop {
        let request = UploadShowAudioRequest {
            mount: "/jazz".into(),
            show: "Talk".into(),
            name: "one.mp3".into(),
            bytes: audio.len() as u64,
            key: "one".into(),
            offset,
            data: audio[usize::try_from(offset).expect("it is small")..].to_vec().into(),
            new_episode: Some(EpisodeEdit { guid: Some(GUID.into()), ..Default::default() }),
            ..Default::default()
        };
        let reply = episodes.clone().upload_show_audio(request).await.expect("the upload is accepted").into_inner();
        if reply.state == "added" {
            return audio.len();
        }
        offset = reply.offset;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn feed_moves_for_good_and_episodes_are_found_by_their_guid() {
    let cluster = Cluster::start(1).await;
    let (context, main) = (cluster.context(0), http_addr(cluster.context(0)));
    create(context, "/jazz", MountSettings::default()).await;
    let bytes = publish(context).await;
    let (old_feed, old_episode) = ("/public/jazz/podcast/p1/feed", format!("{EPISODES}/{GUID}/download.mp3"));
    add(context, &[&format!("{old_feed} /jazz feed Talk"), &format!("{EPISODES}/* /jazz episodes Talk")]).await;

    let (feed, audio) = (redirect(main, old_feed, 301).await, redirect(main, &old_episode, 302).await);
    let xml = until_closed(wait_for_file(main, &feed, "").await.0).await;
    assert!(xml.contains(&format!(">{GUID}</guid>")) && xml.contains(&audio), "{xml}");
    assert!(until_closed(wait_for_file(main, &audio, "").await.0).await.len() >= bytes * 9 / 10);
    assert_eq!(status_of(&open(main, &audio, "Range: bytes=100-199\r\n").await.1), 206);
    assert_eq!(status_of(&open(main, &format!("{EPISODES}/other/download.mp3"), "").await.1), 404);

    edit(context, "/jazz", MountSettings { private: Some(true), ..Default::default() }).await;
    for (old, status) in [(old_feed, 301), (old_episode.as_str(), 302)] {
        assert_eq!(status_of(&open(main, &redirect(main, old, status).await, "").await.1), 403, "{old}");
    }
    admin(context).await.delete_mount(DeleteMountRequest { name: "/jazz".into() }).await.unwrap();
    assert_eq!(status_of(&open(main, old_feed, "").await.1), 404, "apps must not learn a dead address");
    cluster.shutdown().await;
}
