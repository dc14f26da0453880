//! The table of network link quality in `node list`.

use autoradio_proto::admin::NodeInfo;
use autoradio_text::sanitize;

use crate::base::output::{
    OutputStyle,
    table::{Column, table},
};

/// Shows each node's round-trip time, packet loss and lag, followed by the links that are too slow for their streams.
/// Empty if there are no measurements, as with a single node.
pub(super) fn links(nodes: &[NodeInfo], style: OutputStyle) -> String {
    if nodes.iter().all(|node| node.rtt_ms.is_none()) {
        return String::new();
    }
    let columns = [
        ("NODE", Column::Truncated),
        ("ROUND TRIP", Column::Number),
        ("LOSS", Column::Number),
        ("AUDIO LAG", Column::Number),
        ("LOG LAG", Column::Number),
    ];
    let row = |node: &NodeInfo| {
        let figures = [
            node.rtt_ms.map(|ms| format!("{ms} ms")),
            node.loss_ppm.map(|ppm| format!("{:.1} %", f64::from(ppm) / 1e4)),
            node.replication_lag_ms.map(|ms| format!("{:.1} s", f64::from(ms) / 1e3)),
            node.log_lag_entries.map(|entries| entries.to_string()),
        ];
        std::iter::once(node.name.clone()).chain(figures.map(|figure| figure.unwrap_or_else(|| "-".into()))).collect()
    };
    let mut out = format!("\n{}", table(style, &columns, nodes.iter().map(row).collect()));
    for problem in nodes.iter().flat_map(|node| &node.link_problems) {
        out += &format!("{}\n", style.wrap(&sanitize::line(problem), 0));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_figures_are_dashes() {
        let unknown = |name: &str| NodeInfo { name: name.into(), ..NodeInfo::default() };
        let far = NodeInfo {
            rtt_ms: Some(150),
            loss_ppm: Some(10_400),
            replication_lag_ms: Some(12_400),
            log_lag_entries: Some(3),
            link_problems: vec!["The link cannot carry its streams.".into()],
            ..unknown("host2")
        };
        assert_eq!(links(&[unknown("host1")], OutputStyle::default()), "");
        let expected = "
NODE   ROUND TRIP   LOSS  AUDIO LAG  LOG LAG
host1           -      -          -        -
host2      150 ms  1.0 %     12.4 s        3
The link cannot carry its streams.
";
        assert_eq!(links(&[unknown("host1"), far], OutputStyle::default()), expected);
    }
}
