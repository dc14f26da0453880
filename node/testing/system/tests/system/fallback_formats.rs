//! A fallback that cannot play in its mount's format is reported while the source is on air.

use autoradio_system::{Cluster, Encoding, Host, TIMEOUT, wait_until};

#[test]
#[ignore = "needs root and network namespaces"]
fn fallbacks_that_cannot_play_are_reported_while_the_source_is_on_air() {
    let cluster = Cluster::up(1);
    let file = Encoding::Mp3.make_file(&cluster.testbed.folder("studio"), 3).display().to_string();
    let _output = cluster.radioctl_ok(1, &["put-file", &file]);
    let fallback = format!("file:{}", file.rsplit('/').next().unwrap());
    let _sources = [("/live.ac3", "ac3"), ("/live.webm", "webm")].map(|(mount, format)| {
        let login = cluster.create_mount(1, mount);
        let _output = cluster.radioctl_ok(1, &["edit-mount", mount, "--fallback", &format!("{fallback},silence")]);
        let url = format!("icecast://{}:{}@{}:80{mount}", login.username, login.password, Host::Node(1).ip());
        let line = ["ffmpeg", "-v", "error", "-re", "-f", "lavfi", "-i", "sine=r=48000", "-f", format, &url];
        cluster.testbed.spawn(Host::Client, &format!("{format}.log"), &line)
    });
    let problems = || cluster.status(1)["problems"].to_string();
    let expected = [
        "silence cannot play on /live.ac3: autoradio cannot generate silence in audio/ac3".to_owned(),
        format!("{fallback} cannot play on /live.ac3 in audio/ac3"),
    ];
    wait_until("both problems", TIMEOUT, || expected.iter().all(|part| problems().contains(part)).then_some(()));
    assert!(cluster.origin(1, "/live.webm").is_some() && !problems().contains("/live.webm"), "{}", problems());

    let _output = cluster.radioctl_ok(1, &["edit-mount", "/live.ac3", "--fallback", "/live.webm"]);
    wait_until("no problem", TIMEOUT, || (!problems().contains("cannot play")).then_some(()));
}
