//! The tags of a source's titles reach the play log and the reports. A scenario of the simulator checks the audiences.

use autoradio_system::{Cluster, Credentials, Host, NumberedListener, NumberedSource, TIMEOUT, wait_until};

use crate::programmes::wait_playing;

const MOUNT: &str = "/live.mp3";

pub(crate) fn set_title(cluster: &Cluster, credentials: &Credentials, n: usize, query: &str) {
    let login = format!("{}:{}", credentials.username, credentials.password);
    let url = format!("http://{}/admin/metadata?mode=updinfo&mount={MOUNT}&{query}", Host::Node(n).ip());
    let output = cluster.testbed.exec(Host::Client, &["curl", "--silent", "--fail", "--user", &login, &url]);
    assert!(output.status.success(), "{output:?}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn reports_have_the_tags_and_the_audience_of_each_play() {
    let cluster = Cluster::up(3);
    let credentials = cluster.create_mount(1, MOUNT);
    cluster.testbed.enter(Host::Client);
    let _source = NumberedSource::start(Host::Node(1), &credentials, b'A');
    wait_playing(&cluster, MOUNT, None);
    let _listeners = [1, 2, 3].map(|n| NumberedListener::start(Host::Node(n), MOUNT));
    for (query, text) in [
        ("artist=Ann&title=One&isrc=US-RC1-76-07839", "Ann - One"),
        ("song=%3DBob+-+Two&album=Z%C3%BCrich&label=L", "=Bob - Two"),
        ("song=Jingle", "Jingle"),
    ] {
        set_title(&cluster, &credentials, 3, query);
        wait_until(&format!("a play of {text} with three listeners"), TIMEOUT, || {
            let history = cluster.json(3, &["history", MOUNT]);
            let play = history["plays"].as_array()?.last()?;
            // The play log drops a play of less than a second.
            (play["text"] == text && play["listeners"] == 3 && play["length_s"].as_f64()? >= 2.0).then_some(())
        });
    }
    check_reports(&cluster);
}

fn check_reports(cluster: &Cluster) {
    let csv = cluster.radioctl_ok(3, &["history", MOUNT, "-o", "csv"]);
    assert!(csv.contains(",Ann,One,,,USRC17607839,") && csv.contains(",'=Bob,Two,Zürich,L,"), "{csv}");
    // The plays are reported in the month in which they began, so a run across the end of a month has two reports.
    let history = cluster.json(3, &["history", MOUNT]);
    let report = |play: usize| {
        let month = history["plays"][play]["start"].as_str().and_then(|start| start.get(..7)).unwrap_or_default();
        cluster.radioctl(3, &["report", "soundexchange", "--month", month])
    };
    let ((code, file, _), (_, _, notices)) = (report(0), report(2));
    assert!(code == 0 && file.contains("^ANN^|^ONE^|^USRC17607839^|^^|^^|3"), "{file}");
    assert!(notices.contains("missing in 1 play;") && notices.contains("Jingle"), "{notices}");
}
