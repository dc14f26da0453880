//! Text output of `route explain`.

use autoradio_proto::admin::{ExplainRouteReply, RouteInfo};
use autoradio_text::sanitize;

use crate::base::output::{
    OutputStyle,
    table::{Column, table},
};

/// The table of nodes with their share of listeners, their score and the reason for it.
pub(crate) fn route(route: &ExplainRouteReply, style: OutputStyle) -> String {
    let columns =
        [("NODE", Column::Text), ("SHARE", Column::Number), ("SCORE", Column::Number), ("REASON", Column::Truncated)];
    let row = |node: &RouteInfo| {
        vec![node.node.clone(), format!("{} %", node.share), format!("{} %", node.score), reason(node)]
    };
    let policy = sanitize::line(&route.policy);
    table(style, &columns, route.nodes.iter().map(row).collect()) + &format!("Policy: {policy}\n")
}

fn reason(node: &RouteInfo) -> String {
    let log = if node.has_log { "has the stream" } else { "would have to fetch the stream from another node" };
    let address = if node.reachable { "" } else { "; no address in the listener's IP family" };
    match node.unfit.as_str() {
        "" => format!("{log}{address}"),
        unfit => format!("{unfit}{address}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_node_has_a_reason() {
        let node = |name: &str| RouteInfo { node: name.into(), reachable: true, ..RouteInfo::default() };
        let nodes = vec![
            RouteInfo { has_log: true, score: 80, share: 100, ..node("host1") },
            RouteInfo { score: 90, ..node("host2") },
            RouteInfo { unfit: "it is drained".into(), reachable: false, ..node("host3") },
        ];
        let reply = ExplainRouteReply { policy: "listeners_score,weighted".into(), nodes };
        insta::assert_snapshot!(route(&reply, OutputStyle::default()), @r"
        NODE   SHARE  SCORE  REASON
        host1  100 %   80 %  has the stream
        host2    0 %   90 %  would have to fetch the stream from another node
        host3    0 %    0 %  it is drained; no address in the listener's IP family
        Policy: listeners_score,weighted
        ");
    }
}
