use std::sync::Arc;

use autoradio_icy::response::ResponseHead;
use autoradio_machine::FALLBACK_PRIORITY;
use autoradio_placement::example::{Example, name};

use super::{
    protocol::{Failure, Outcome},
    schedule::{Action, LISTED_MAX, Schedule},
    *,
};

const ACCEPTED: &str = "200|ypresponse: 1|sid: 7|touchfreq: 60";
const REFUSED: &str = "200|ypresponse: 0|ypmessage: Bad name";

/// Parses `STATUS|name: value|…` as a directory's response.
fn outcome(text: &str) -> Outcome {
    let mut parts = text.split('|');
    let status = parts.next().unwrap().parse().unwrap();
    let headers = parts.map(|header| header.split_once(": ").unwrap()).map(|(a, b)| (a.into(), b.into())).collect();
    protocol::outcome(&ResponseHead { status, headers })
}

/// One node's announcer, with a simulated clock and store.
struct Simulation {
    cluster: Example,
    schedule: Schedule,
    sessions: Sessions,
    problems: Vec<String>,
    now_s: u64,
}

impl Simulation {
    /// Three nodes, and the public mount `/a` on air.
    fn new() -> Self {
        let mut cluster = Example::nodes(3);
        let settings = Arc::make_mut(&mut cluster.view.settings);
        (settings.domain, settings.directory) = ("radio.test".into(), "http://yp.test/secret".into());
        cluster.on_air("/a", 2, 7, 9, &[2]);
        cluster.mount("/a").public = true;
        Self { cluster, schedule: Schedule::default(), sessions: Sessions::new(), problems: Vec::new(), now_s: 0 }
    }

    /// Runs until `end_s` against a directory that always gives `response`. Returns each request as `ACTION@SECOND`.
    fn run(&mut self, end_s: u64, response: &str) -> Vec<String> {
        let mut requests = Vec::new();
        for now_s in std::mem::replace(&mut self.now_s, end_s)..end_s {
            let (view, now_ms) = (&self.cluster.view, now_s * 1_000);
            let role = self.schedule.role(view, now_ms);
            let plan = self.schedule.plan(view, role, &self.sessions, now_ms);
            for (mount, action) in plan.actions {
                let outcome = outcome(response);
                let verb = match (&action, &outcome) {
                    (Action::Add(broadcast), Ok(accepted)) => {
                        let session = accepted.session(&view.settings.directory, &broadcast.listing).unwrap();
                        assert_eq!(self.sessions.insert(mount.clone(), session), None);
                        "add"
                    }
                    (Action::Add(_), _) => "add",
                    (Action::Touch(..), Err(Failure::Refused { .. })) => {
                        self.sessions.remove(&mount).map_or("", |_| "touch")
                    }
                    (Action::Touch(..), _) => "touch",
                    (Action::Remove(_), _) => self.sessions.remove(&mount).map_or("", |_| "remove"),
                };
                requests.push(format!("{verb}@{now_s}"));
                self.schedule.record(&mount, &action, outcome, now_ms);
            }
            self.problems = plan.problems.into_iter().map(|(_, text)| text).collect();
        }
        requests
    }

    fn listed() -> Self {
        let mut it = Self::new();
        assert_eq!(it.run(10, ACCEPTED), ["add@0", "touch@5"]);
        it
    }
}

#[test]
fn requests_carry_escaped_details_and_the_clusters_totals() {
    let mut cluster = Simulation::new().cluster;
    (cluster.mount("/a").genre, cluster.mount("/a").max_listeners) = (Some("R&B=é".into()), Some(50));
    cluster.log("/a", 3, 7, 9).listeners = 4;
    let log = cluster.log("/a", 2, 7, 9);
    (log.listeners, log.title) = (1, "A + B".into());
    let broadcast = &broadcasts(&cluster.view, &Sessions::new())[&name("/a")];
    assert_eq!(
        protocol::add(broadcast),
        "action=add&sn=Radio%20X&genre=R%26B%3D%C3%A9&cpswd=&desc=Unspecified%20description&url=\
         &listenurl=http%3A%2F%2Fradio.test%2Fa&type=audio%2Fmpeg&stype=&b=128&samplerate=44100&channels=2"
    );
    assert_eq!(
        protocol::touch("a&b", broadcast),
        "action=touch&sid=a%26b&st=A%20%2B%20B&listeners=5&max_listeners=50&stype="
    );
}

#[test]
fn unusable_responses_are_explained() {
    for (response, words) in [("404", "no YPResponse"), ("301", "a redirect"), ("200|ypresponse: 0", "no reason")] {
        assert!(
            matches!(outcome(response), Err(Failure::Refused { reason, .. }) if reason.contains(words)),
            "{response}"
        );
    }
    assert!(outcome("200|ypresponse: 1").unwrap().session("", &Listing::default()).is_err());
    for (sent, used_ms) in [("0", Some(30_000)), ("18446744073709551615", Some(86_400_000)), ("soon", None)] {
        assert_eq!(outcome(&format!("200|ypresponse: 1|touchfreq: {sent}")).unwrap().touch_interval_ms, used_ms);
    }
}

#[test]
fn touches_follow_the_directorys_latest_interval() {
    let mut it = Simulation::listed();
    assert_eq!(it.run(130, "200|ypresponse: 1"), ["touch@65", "touch@125"]);
    assert_eq!(it.run(500, "200|ypresponse: 1|touchfreq: 300"), ["touch@185", "touch@485"]);
}

#[test]
fn addition_waits_briefly_for_the_bit_rate() {
    for (bits_per_s, expected) in [(64_000, "add@3"), (0, "add@10")] {
        let mut it = Simulation::new();
        it.cluster.log("/a", 2, 7, 9).bitrate_bits_per_s = 0;
        assert!(it.run(3, ACCEPTED).is_empty());
        it.cluster.log("/a", 2, 7, 9).bitrate_bits_per_s = bits_per_s;
        assert_eq!(it.run(11, ACCEPTED)[0], expected);
    }
}

#[test]
fn entry_survives_a_short_gap_and_a_fallback() {
    let mut it = Simulation::listed();
    let mut claim = it.cluster.view.catalog.origins.remove(&name("/a")).unwrap();
    assert!(it.run(19, ACCEPTED).is_empty());
    let origin = Arc::make_mut(&mut claim.origin);
    (origin.priority, origin.ice) = (FALLBACK_PRIORITY, BTreeMap::new());
    it.cluster.view.catalog.origins.insert(name("/a"), claim);
    assert_eq!(it.run(70, ACCEPTED), ["touch@65"]);
    it.cluster.view.catalog.origins.clear();
    assert_eq!(it.run(200, ACCEPTED), ["remove@80"]);
}

#[test]
fn entry_is_removed_at_once_when_it_must_not_be_listed() {
    let changes: [fn(&mut Example); 6] = [
        |it| it.mount("/a").public = false,
        |it| it.mount("/a").hidden = true,
        |it| it.mount("/a").private = true,
        |it| it.view.catalog.mounts.clear(),
        |it| Arc::make_mut(&mut it.view.settings).directory.clear(),
        |it| Arc::make_mut(&mut it.view.settings).domain.clear(),
    ];
    for change in changes {
        let mut it = Simulation::listed();
        change(&mut it.cluster);
        assert_eq!(it.run(100, ACCEPTED), ["remove@10"]);
        assert_eq!(it.problems.concat().contains("no domain"), it.cluster.view.settings.domain().is_none());
    }
}

#[test]
fn new_name_or_directory_replaces_the_entry() {
    let mut it = Simulation::listed();
    it.cluster.mount("/a").title = Some("New".into());
    assert_eq!(it.run(30, ACCEPTED), ["remove@20", "add@21", "touch@26"]);
    Arc::make_mut(&mut it.cluster.view.settings).directory = "http://other.test/".into();
    assert_eq!(it.run(35, ACCEPTED), ["remove@30", "add@31"]);
}

#[test]
fn refused_addition_is_shown_and_waits_two_hours_or_for_a_change() {
    let mut it = Simulation::new();
    assert_eq!(it.run(7_300, REFUSED), ["add@0", "add@7200"]);
    assert_eq!(
        it.problems,
        ["cannot announce /a to the directory http://yp.test: it rejected the request with \"Bad name\""]
    );
    it.cluster.mount("/a").title = Some("Good name".into());
    assert_eq!(it.run(7_302, ACCEPTED), ["add@7300"]);
    assert!(it.problems.is_empty());
}

#[test]
fn outage_backs_off_and_keeps_the_session() {
    let mut it = Simulation::listed();
    let expected = [65, 125, 185, 305, 545, 1_025, 1_985, 3_185].map(|at| format!("touch@{at}"));
    assert_eq!(it.run(4_000, "503"), expected);
    assert!(it.problems[0].contains("HTTP 503"));
    assert_eq!(it.run(4_400, REFUSED), ["touch@4385"], "the entry has expired");
    assert_eq!(it.run(4_446, ACCEPTED), ["add@4445"]);
    assert_eq!(it.run(5_650, REFUSED), ["touch@4450", "add@5645"], "a new entry is dropped");
}

#[test]
fn next_leader_continues_the_stored_session() {
    let mut it = Simulation::listed();
    (it.schedule, it.cluster.view.me) = (Schedule::default(), 3);
    assert!(it.run(100, ACCEPTED).is_empty());
    it.cluster.view.leader = Some(3);
    assert_eq!(it.run(170, "200|ypresponse: 1"), ["touch@100", "touch@160"]);
}

#[test]
fn without_a_majority_one_node_only_touches() {
    let mut it = Simulation::listed();
    (it.schedule, it.cluster.view.me, it.cluster.view.quorum) = (Schedule::default(), 2, false);
    it.cluster.on_air("/b", 2, 8, 9, &[2]);
    it.cluster.mount("/b").public = true;
    assert!(it.run(30, ACCEPTED).is_empty(), "node 1 is reachable");
    it.cluster.report(1).age_ms = 60_000;
    assert_eq!(it.run(40, ACCEPTED), ["touch@30"]);
    assert!(it.problems[0].contains("majority"));
    it.cluster.view.catalog.origins.clear();
    assert!(it.run(200, ACCEPTED).is_empty());
}

#[test]
fn number_of_entries_is_limited() {
    let mut it = Simulation::new();
    let session = Session { directory: it.cluster.view.settings.directory.clone(), ..Session::default() };
    for number in 1..LISTED_MAX {
        let path = format!("/m{number}");
        it.cluster.mount(&path).public = true;
        it.sessions.insert(name(&path), session.clone());
    }
    it.cluster.on_air("/b", 2, 7, 9, &[2]);
    it.cluster.mount("/b").public = true;
    assert_eq!(it.run(3, ACCEPTED), ["add@0"]);
    assert!(it.problems[0].contains("1 more cannot be added"), "{:?}", it.problems);
}
