//! Compares a node's CPU time with the history on and off.

use std::{collections::VecDeque, time::Duration};

use crate::{
    Bench,
    crowd::Crowd,
    goals::{Goals, table},
    server::{Server, ServerProcess},
};

const LISTENERS: usize = 10_000;
/// The listeners that are replaced each second. Sessions then last 17 minutes on average.
const REPLACED_PER_S: usize = 10;
/// The number of turns with each setting. The same node and the same listeners take turns, so that background load
/// affects both settings equally.
const ROUNDS: usize = 6;
/// The time for the node to store its open sessions after the history is switched on.
const SETTLE: Duration = Duration::from_secs(6);
/// The maximum ratio of the CPU time with the history to the CPU time without it.
const RATIO_MAX: f64 = 1.05;

/// Each turn lasts half of `--seconds`.
pub(crate) fn measure(bench: &Bench, goals: &mut Goals) {
    let (node, mut crowd) = (ServerProcess::node(&bench.builds[0], &bench.sound, true), Crowd::new());
    let all = crowd.add_listeners(&node.server, LISTENERS, SETTLE);
    let (seconds, mut turns) = (bench.seconds.div_ceil(2), [const { Vec::new() }; 2]);
    for _ in 0..ROUNDS {
        for (setting, turns) in ["false", "true"].into_iter().zip(&mut turns) {
            node.radioctl(&["cluster", "set", "history", setting]);
            crowd.listen(SETTLE);
            turns.push(run_turn(&node.server, &mut crowd, seconds));
        }
    }
    let recorded = node.radioctl(&["stats"])["total"]["peak_listeners"].as_u64().unwrap_or(0);
    assert!(recorded >= LISTENERS as u64, "the history has only {recorded} listeners");
    assert_eq!(crowd.stats(all).lost, 0, "listeners were lost");
    let title = format!("{LISTENERS} listeners, {REPLACED_PER_S} replaced each second; {ROUNDS} turns of {seconds} s");
    table(&title, &["history", "% of a core: median", "lowest", "highest"]);
    turns.iter_mut().for_each(|turns| turns.sort_by(f64::total_cmp));
    let [off, on] = turns.each_ref().map(|turns| turns[ROUNDS / 2].midpoint(turns[(ROUNDS - 1) / 2]));
    for (name, median, turns) in [("off", off, &turns[0]), ("on", on, &turns[1])] {
        println!("| {name} | {median:.2} | {:.2} | {:.2} |", turns[0], turns[ROUNDS - 1]);
    }
    goals.at_most("CPU time with the history, ratio to without", on / off, RATIO_MAX);
}

/// The seconds of audio that the source must have for all turns.
pub(crate) fn duration_s(seconds: u32) -> u32 {
    2 * ROUNDS as u32 * (seconds.div_ceil(2) + SETTLE.as_secs() as u32)
}

/// Returns the server's CPU use in percent of a core.
fn run_turn(server: &Server, crowd: &mut Crowd, seconds: u32) -> f64 {
    let (began, before, mut visitors) = (std::time::Instant::now(), server.cpu_time(), VecDeque::new());
    for second in 1..=seconds {
        let mut new = Crowd::new();
        new.add_listeners(server, REPLACED_PER_S, Duration::ZERO);
        visitors.push_back(new);
        // Visitors stay for two seconds, so that the node stores most of them first as open and then as ended.
        if visitors.len() > 2 {
            visitors.pop_front();
        }
        crowd.listen(Duration::from_secs(second.into()).saturating_sub(began.elapsed()));
    }
    before.since_s() * 100.0 / began.elapsed().as_secs_f64()
}
