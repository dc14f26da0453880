//! Alerts arrive once, and in time.

use autoradio_audio_simulator::scenario::*;

use crate::MP3;

/// The time after its delay within which a message must arrive.
const LATENESS_MS_MAX: u64 = 10_000;

/// Each node dies once, so that one death hits the node that sends the messages. The restarts must send nothing.
#[test]
fn dead_air_and_deaths_are_reported_after_their_delay_and_restarts_are_not() {
    let report = cluster(2)
        .mount(mount(MP3, sender('A')))
        .command(
            30_000,
            &["alert", "add", "json", WEBHOOK_URL, "--delay=15s", "--on=dead-air,node-down,no-majority,one-copy"],
        )
        .episode([(Absence('A'), 46_000..73_000)])
        .episode([(PowerCut(1), 96_000..123_000)])
        .episode([(PowerCut(2), 146_000..173_000)])
        .episode([(Stop(1), 196_000..199_000), (Stop(2), 206_000..209_000)])
        .run();
    let (dead_air, death) = (&["dead-air"][..], &["no-majority", "node-down", "one-copy"][..]);
    let mut messages = report.webhooks.iter();
    for (due_ms, state, conditions) in [
        (61_000, "firing", dead_air),
        (73_000, "resolved", dead_air),
        (111_000, "firing", death),
        (123_000, "resolved", death),
        (161_000, "firing", death),
        (173_000, "resolved", death),
    ] {
        let mut received = Vec::new();
        for (at_ms, body) in messages.by_ref().take(conditions.len()) {
            assert!((due_ms..=due_ms + LATENESS_MS_MAX).contains(at_ms), "due at {due_ms}, came at {at_ms}: {body}");
            assert_eq!(body["state"], state);
            received.push(body["condition"].as_str().unwrap());
        }
        received.sort_unstable();
        assert_eq!(received, conditions);
    }
    assert_eq!(messages.next(), None);
}
