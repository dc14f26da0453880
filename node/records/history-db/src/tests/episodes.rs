//! The plays of episodes.

use super::*;

fn request(listener: u64, episode: &str, start_ms: i64) -> Record {
    let detail = Detail::Episode { listener, episode: episode.into() };
    Record { end_ms: Some(start_ms + 1), detail, ..listen(listener, start_ms, 0) }
}

#[test]
fn listener_counts_once_a_day_on_every_copy_and_after_the_records_expire() {
    let (mut node, mut other, days) = (Node::new(1), Node::new(2), range(T0, T0 + 3 * DAY));
    node.add([request(1, "s/a", T0), request(1, "s/a", T0 + 9 * HOUR), request(1, "s/b", T0 + HOUR)], T0 + DAY);
    node.add([listen(3, T0, HOUR)], T0 + DAY);
    node.maintain(&KEEP_ALL, &UTC, T0 + 3 * DAY);
    // These arrive after the first day's totals were cached. The second day has no live listener.
    other.add([request(1, "s/a", T0 + HOUR), request(2, "s/a", T0), request(1, "s/a", T0 + DAY)], T0 + 2 * DAY);
    node.fetch(&other);
    let check = |node: &Node| {
        let plays = node.reader.episode_plays(&days, &UTC).unwrap();
        assert_eq!(Vec::from_iter(plays.by_day), [("2026-12-01".into(), 3), ("2026-12-02".into(), 1)]);
        let by_episode = plays.by_episode.iter().map(|((_, episode), count)| (episode.as_str(), *count));
        assert_eq!(Vec::from_iter(by_episode), [("s/a", 3), ("s/b", 1)]);
        let live = node.stats(T0, T0 + 3 * DAY, By::Day).total;
        assert_eq!((live.listener_hours, live.unique, live.sessions), (1.0, 1, 1));
        let elsewhere = Selection { mount: Some("/other".into()), ..days.clone() };
        assert_eq!(node.reader.episode_plays(&elsewhere, &UTC).unwrap(), EpisodePlays::default());
        node.reader.check().unwrap();
    };
    check(&node);
    node.maintain(&Retention { sessions_ms: DAY as u64, ..KEEP_ALL }, &UTC, T0 + 9 * DAY);
    assert_eq!(node.count("records WHERE kind = 3 AND start_ms < 1796169600000"), 0);
    check(&node);
    let mut new = Node::new(3);
    new.fetch(&node);
    check(&new);
}
