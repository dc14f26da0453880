//! Text output of `status`, fitted to one screen.

use std::{cmp::Reverse, time::Duration};

use autoradio_proto::admin::{DataInfo, MountInfo, NodeInfo, StatusReply};
use autoradio_text::{sanitize, size};

use crate::{
    base::{
        duration,
        output::{
            Colour, OutputStyle,
            table::{Column, table},
            units::{count, mbit, plural},
        },
    },
    streams::{
        on_air::{is_on_air, playing_of},
        render::{mount, playing},
    },
};

/// Lines that the two tables need besides their rows: a blank line and a header each.
const TABLE_LINES: usize = 4;

/// The list of problems is shortened to leave room for this many nodes and this many mounts.
const ROWS_MIN: usize = 3;

/// Formats the status. With `rows`, the text fits a terminal of that height: each section shows its most important
/// items and counts the rest.
pub(crate) fn status(reply: &StatusReply, style: OutputStyle, rows: Option<usize>) -> String {
    let headline = headline(reply, style);
    // Without a majority, omit the fault tolerance line, because the first problem already says the same in more
    // detail.
    let is_reported = !reply.quorum && !reply.problems.is_empty();
    let fault_tolerance =
        if is_reported { String::new() } else { format!("{}\n", style.wrap(&fault_tolerance(reply), 0)) };
    let fault_tolerance = fault_tolerance + &stored_data(reply, style);
    let (warnings, mut nodes, mut mounts) = (warnings(reply, style), nodes_by_urgency(reply), mounts_by_urgency(reply));
    let heights = [warnings.iter().map(|it| it.lines().count()).collect(), vec![1; nodes.len()], vec![1; mounts.len()]];
    // Reserve one more row for the shell's prompt.
    let taken = headline.lines().count() + fault_tolerance.lines().count() + TABLE_LINES + 1;
    let shown = share_lines(&heights, rows.map_or(usize::MAX, |rows| rows.saturating_sub(taken)));
    let [more_warnings, more_nodes, more_mounts] =
        [(0, "problem"), (1, "node"), (2, "mount")].map(|(part, noun)| match heights[part].len() - shown[part] {
            0 => String::new(),
            hidden => format!("… and {}: radioctl status --all\n", plural(hidden, &format!("more {noun}"))),
        });
    let (problems, impaired) = warnings[..shown[0]].split_at(shown[0].min(reply.problems.len()));
    nodes.truncate(shown[1]);
    nodes.sort_by(|a, b| {
        let is_healthy = |node: &NodeInfo| more_nodes.is_empty() || !needs_attention(node);
        is_healthy(a).cmp(&is_healthy(b)).then_with(|| alphanumeric_sort::compare_str(&a.name, &b.name))
    });
    mounts.truncate(shown[2]);
    let (nodes, mounts) = (node_table(&nodes, style), mount::overview(mounts, style));
    let (impaired, problems) = (impaired.concat(), problems.concat());
    format!(
        "{headline}{impaired}{fault_tolerance}{problems}{more_warnings}\n{nodes}{more_nodes}\n{mounts}{more_mounts}"
    )
}

/// Computes how many problems, nodes and mounts fit into `lines`, given the height of each item. Each section shows at
/// least one item. Problems get space first, then nodes and mounts take turns. A truncated section needs an extra line
/// for the number of hidden items.
fn share_lines(heights: &[Vec<usize>; 3], lines: usize) -> [usize; 3] {
    let height = |part: usize, shown: usize| {
        heights[part][..shown].iter().sum::<usize>() + usize::from(shown < heights[part].len())
    };
    let fits = |shown: [usize; 3]| (0..3).map(|part| height(part, shown[part])).sum::<usize>() <= lines;
    let all = heights.each_ref().map(Vec::len);
    if fits(all) {
        return all;
    }
    let mut shown = all.map(|count| count.min(1));
    let mounts = all[2].min(ROWS_MIN);
    while shown[0] < all[0] && fits([shown[0] + 1, all[1].min(ROWS_MIN), mounts]) {
        shown[0] += 1;
    }
    loop {
        let before = shown;
        for part in [1, 2] {
            let mut more = shown;
            more[part] = all[part].min(shown[part] + 1);
            if fits(more) {
                shown = more;
            }
        }
        if shown == before {
            return shown;
        }
    }
}

/// Warnings for the cluster's problems, then for the impaired mounts, busiest first. Each warning ends with a line
/// feed.
fn warnings(reply: &StatusReply, style: OutputStyle) -> Vec<String> {
    let sign = style.paint(if reply.quorum { Colour::Warning } else { Colour::Bad }, "!");
    let warning = |text: &String| format!("{sign} {}\n", style.wrap(&sanitize::line(text), 2));
    let problems = reply.problems.iter().map(warning);
    let impaired = mounts_by_urgency(reply).into_iter().take_while(|mount| playing_of(mount).impaired);
    let impaired = impaired.map(|mount| playing::warnings([playing::playing_sentence(mount)], style));
    problems.chain(impaired).chain(reply.rejected_sources.iter().map(warning)).collect()
}

/// Sorts the mounts: impaired mounts first, then by listener count, then mounts that are on air.
fn mounts_by_urgency(reply: &StatusReply) -> Vec<&MountInfo> {
    let mut mounts: Vec<_> = reply.mounts.iter().collect();
    mounts.sort_by(|a, b| alphanumeric_sort::compare_str(&a.name, &b.name));
    mounts.sort_by_cached_key(|mount| Reverse((playing_of(mount).impaired, mount.listeners, is_on_air(mount))));
    mounts
}

/// Sorts the nodes: unreachable nodes first, then others that need attention, then the leader, then by listener count.
fn nodes_by_urgency(reply: &StatusReply) -> Vec<&NodeInfo> {
    let mut nodes: Vec<_> = reply.nodes.iter().collect();
    nodes.sort_by(|a, b| alphanumeric_sort::compare_str(&a.name, &b.name));
    nodes.sort_by_key(|node| {
        Reverse((node.state == "silent", needs_attention(node), node.role == "leader", node.listeners))
    });
    nodes
}

fn is_up(node: &NodeInfo) -> bool {
    !matches!(node.state.as_str(), "silent" | "unknown")
}

fn needs_attention(node: &NodeInfo) -> bool {
    node.state != "ok" || !node.unreached_by.is_empty()
}

/// The first two lines: the cluster's name and health, then the totals.
fn headline(reply: &StatusReply, style: OutputStyle) -> String {
    let name = if reply.domain.is_empty() { format!("cluster {}", reply.cluster_id) } else { reply.domain.clone() };
    let (sign, colour) = match reply.health.as_str() {
        "healthy" => ("●", Colour::Good),
        "unavailable" => ("✗", Colour::Bad),
        _ => ("▲", Colour::Warning),
    };
    let up = reply.nodes.iter().filter(|node| is_up(node)).count();
    let on_air = reply.mounts.iter().filter(|mount| is_on_air(mount)).count();
    let reachable = reply.nodes.iter().filter(|node| node.state != "silent");
    let listeners = reachable.map(|node| node.listeners).fold(0, u32::saturating_add);
    let health = style.paint(colour, &format!("{sign} {}", sanitize::line(&reply.health)));
    let listeners = if listeners == 1 { "1 listener".into() } else { format!("{} listeners", count(listeners)) };
    let nodes = match reply.nodes.iter().filter(|node| node.state == "unknown").count() {
        0 => format!("{up} of {} up", plural(reply.nodes.len(), "node")),
        unknown => format!("{up} of {} up ({unknown} not known yet)", plural(reply.nodes.len(), "node")),
    };
    let on_fallback = match reply.mounts.iter().filter(|mount| playing_of(mount).kind == "fallback").count() {
        0 => String::new(),
        count => format!(" ({count} on fallback)"),
    };
    let mounts = format!("{on_air} of {} on air{on_fallback}", plural(reply.mounts.len(), "mount"));
    format!(
        "{}  {health}  reported by {}, revision {}\n{nodes}, {mounts}, {listeners}\n",
        style.paint(Colour::Bold, &sanitize::line(&name)),
        sanitize::line(&reply.answered_by),
        reply.revision,
    )
}

/// Describes how many voter failures the cluster can survive.
pub(super) fn fault_tolerance(reply: &StatusReply) -> String {
    let without_majority = sanitize::line(&reply.without_majority);
    if !reply.quorum {
        return format!("No majority. {without_majority}");
    }
    if reply.can_lose == 0 && reply.nodes.iter().any(|node| node.state == "unknown") {
        return "It is not known yet whether the cluster can lose a node.".into();
    }
    if reply.can_lose == 0 && reply.voters_spare > 0 {
        let lacks_copy = reply.data.iter().any(|kind| kind.copies.is_none_or(|copies| copies < 2));
        return match lacks_copy {
            true => "The cluster may lose data if a node fails, because some data has no second copy yet.".into(),
            false => {
                "A mount may get no new music if a node fails, because no second node is ready to encode it.".into()
            }
        };
    }
    match (reply.voters, reply.can_lose) {
        (0 | 1, _) => {
            "The cluster cannot survive the loss of its only voter. Add two more nodes to tolerate one failure.".into()
        }
        (2, _) => {
            format!("The cluster loses its majority if either of its 2 voters fails. In that case: {without_majority}")
        }
        (voters, 0) => format!(
            "The cluster loses its majority if one more of its {voters} voters fails. In that case: {without_majority}"
        ),
        (voters, 1) => format!("The cluster can survive the loss of any 1 of its {voters} voters."),
        (voters, more) => format!("The cluster can survive the loss of any {more} of its {voters} voters."),
    }
}

/// One line on the copies of the data outside Raft and on the last backup.
fn stored_data(reply: &StatusReply, style: OutputStyle) -> String {
    if reply.data.is_empty() {
        return String::new();
    }
    let time = |seconds| duration::show(Duration::from_secs(seconds));
    let describe = |data: &DataInfo| {
        let (name, wanted) = (sanitize::line(&data.name), data.wanted_copies);
        let amount =
            if data.lacking_bytes > 0 { format!(" for {}", size::show(data.lacking_bytes)) } else { String::new() };
        let repair = data.repair_s.map(|seconds| format!(" (repaired in about {})", time(seconds))).unwrap_or_default();
        match data.copies {
            None => format!("{name} being counted"),
            Some(copies) if copies >= wanted => format!("{name} {copies}"),
            Some(copies) => format!("{name} {copies} of {wanted}{amount}{repair}"),
        }
    };
    let backup = reply.last_backup.as_ref().map_or_else(
        || "No backup yet".into(),
        |backup| format!("Last backup: {} ago, to {}", time(backup.age_s), sanitize::line(&backup.place)),
    );
    let copies: Vec<_> = reply.data.iter().map(describe).collect();
    style.wrap(&format!("Copies: {}. {backup}.", copies.join(", ")), 0) + "\n"
}

fn node_table(nodes: &[&NodeInfo], style: OutputStyle) -> String {
    // Icecast has no column: it is enabled on all nodes or none, and a crash is listed as a problem.
    let columns = [
        ("NODE", Column::Truncated),
        ("ROLE", Column::Text),
        ("STATE", Column::Text),
        ("LISTENERS", Column::Number),
        ("Mbit/s", Column::Number),
        ("UPTIME", Column::Text),
        ("VERSION", Column::Text),
    ];
    table(style, &columns, nodes.iter().copied().map(node).collect())
}

fn node(node: &NodeInfo) -> Vec<String> {
    let mut row = vec![node.name.clone(), node.role.clone(), state(node)];
    // Show dashes for an unreachable node, because its last report is out of date.
    row.extend(if !is_up(node) {
        ["-", "-", "-"].map(String::from)
    } else {
        [
            with_limit(count(node.listeners), node.max_clients),
            with_limit(mbit(node.sent_bytes_per_s), node.bwlimit_mbit_per_s),
            duration::show(Duration::from_secs(node.uptime_s)),
        ]
    });
    row.push(version(node));
    row
}

/// The node's version, with its commit if that is known.
pub(super) fn version(node: &NodeInfo) -> String {
    if node.commit.is_empty() { node.version.clone() } else { format!("{} ({})", node.version, node.commit) }
}

/// The node's state. The API's `silent` is shown as `down`, with the time since the node was last seen.
pub(super) fn state(node: &NodeInfo) -> String {
    match node.heard_ms.filter(|_| node.state == "silent") {
        Some(ms) => format!("down {}", duration::show(Duration::from_secs(ms / 1_000))),
        None if node.state == "silent" => "down".into(),
        None => node.state.clone(),
    }
}

/// Formats usage against a limit as `66/300`, or `66` if there is no limit.
fn with_limit(value: String, limit: u32) -> String {
    if limit == 0 { value } else { format!("{value}/{}", count(limit)) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::example;

    const TERMINAL: OutputStyle = OutputStyle { width: Some(80), colour: false };

    fn status(reply: &StatusReply, style: OutputStyle) -> String {
        super::status(reply, style, style.width.map(|_| 24))
    }

    /// A cluster of 50 nodes and 1,000 mounts, in which `failed` nodes and `failed` mounts have a problem.
    fn large(failed: u32) -> StatusReply {
        let (healthy, impaired) = (example::healthy(), example::impaired());
        let node = |n| NodeInfo {
            name: format!("host{n}"),
            state: if n <= failed { "silent" } else { "ok" }.into(),
            listeners: n,
            ..healthy.nodes[1].clone()
        };
        let mount = |n| {
            let like = if n <= failed { &impaired.mounts[0] } else { &healthy.mounts[1] };
            MountInfo { name: format!("/station{n}.mp3"), listeners: n, ..like.clone() }
        };
        let problem = |n| {
            format!(
                "host{n} has been unreachable for 98 s. Start autoradio-node there, or remove the node if it is gone for good."
            )
        };
        StatusReply {
            nodes: (1..=50).rev().map(node).collect(),
            mounts: (1..=1_000).map(mount).collect(),
            problems: (1..=failed).map(problem).collect(),
            ..healthy.clone()
        }
    }

    #[test]
    fn a_large_cluster_shows_problems_and_then_the_busiest() {
        insta::assert_snapshot!(status(&large(1), TERMINAL));
    }

    #[test]
    fn output_fills_the_screen_exactly() {
        for (failed, rows) in [0, 1, 20, 50].into_iter().flat_map(|failed| [16, 24, 70].map(|rows| (failed, rows))) {
            let text = super::status(&large(failed), TERMINAL, Some(rows));
            assert!(fits(&text) && text.lines().count() == rows - 1, "{text}");
        }
    }

    #[test]
    fn without_a_height_nothing_is_left_out_and_host2_comes_before_host10() {
        let text = super::status(&large(20), OutputStyle::default(), None);
        let first_words =
            |start| text.lines().filter(move |line| line.starts_with(start)).filter_map(|line| line.split(' ').next());
        assert!(first_words("host").eq((1..=50).map(|n| format!("host{n}"))), "{text}");
        assert_eq!(
            [first_words("/station").count(), first_words("!").count(), first_words("…").count()],
            [1_000, 40, 0]
        );
    }

    fn fits(text: &str) -> bool {
        // Counting chars is enough: wide characters occur only in titles, which comfy-table truncates.
        text.lines().all(|line| line.chars().count() <= 80)
    }

    #[test]
    fn three_healthy_nodes_with_two_mounts() {
        let text = status(&example::healthy(), TERMINAL);
        assert!(fits(&text), "{text}");
        insta::assert_snapshot!(text);
    }

    #[test]
    fn degraded() {
        let text = status(&example::degraded(), TERMINAL);
        assert!(fits(&text), "{text}");
        insta::assert_snapshot!(text);
    }

    #[test]
    fn a_fallback_and_a_failing_relay_follow_the_headline() {
        let text = status(&example::impaired(), TERMINAL);
        assert!(fits(&text), "{text}");
        insta::assert_snapshot!(text);
        assert!(mount::list(&example::impaired().mounts, OutputStyle::default()).contains("the server answers 404"));
        assert!(
            mount::show(&example::impaired().mounts[0]).contains("fallback silence for 3 min 5 s: the source stalled")
        );
    }

    #[test]
    fn no_majority() {
        insta::assert_snapshot!(status(&example::no_majority(), TERMINAL));
    }

    #[test]
    fn one_node_without_a_mount() {
        insta::assert_snapshot!(status(&example::single_node(), TERMINAL));
    }

    #[test]
    fn long_and_wide_titles_and_escape_sequences() {
        let text = status(&example::wide(), TERMINAL);
        assert!(!text.contains(['\u{1b}', '\u{9b}', '\u{202e}']));
        insta::assert_snapshot!(text);
    }

    #[test]
    fn redirected_output_is_not_truncated() {
        insta::assert_snapshot!(status(&example::wide(), OutputStyle::default()));
    }

    #[test]
    fn colours_are_around_words_and_not_in_tables() {
        let text = status(&example::healthy(), OutputStyle { colour: true, ..TERMINAL });
        assert!(text.contains("\u{1b}[32m● healthy\u{1b}[0m"), "{text}");
        assert_eq!(text.matches('\u{1b}').count(), 4);
    }

    #[test]
    fn fault_tolerance_sentences() {
        let said = [(true, 1, 0), (true, 2, 0), (true, 3, 1), (true, 3, 0), (true, 5, 2), (false, 3, 0)].map(
            |(quorum, voters, can_lose)| {
                fault_tolerance(&StatusReply { quorum, voters, can_lose, voters_spare: can_lose, ..example::healthy() })
            },
        );
        insta::assert_snapshot!(said.join("\n"));
    }
}
