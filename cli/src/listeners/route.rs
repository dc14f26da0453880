//! The `route explain` command, which shows how listeners are assigned to nodes.

use std::net::IpAddr;

use autoradio_proto::admin::{ExplainRouteReply, ExplainRouteRequest, RouteInfo};
use clap::Subcommand;
use serde::Serialize;

use super::render;
use crate::base::{
    error::{CliError, Effect},
    session::{Admin, Outcome, Session},
};

#[derive(Debug, Subcommand)]
pub(crate) enum RouteCommand {
    /// Show which nodes a listener would be sent to, with each node's score and share of new listeners
    #[command(after_help = "Example: radioctl route explain 203.0.113.9 /live.ogg")]
    Explain {
        /// The listener's IP address
        ip: IpAddr,
        /// The mount's path
        mount: String,
    },
}

/// JSON form of a candidate node.
#[derive(Debug, Serialize)]
struct Node {
    node: String,
    /// Why the node is not eligible for new listeners.
    unfit: Option<String>,
    /// Whether the node already receives the mount's frames. Such nodes are preferred.
    has_log: bool,
    /// The product of the policy's scores.
    score_percent: u32,
    /// Percentage of listeners for whom this node is the first choice.
    share_percent: u32,
    /// Whether the node has an address in the listener's IP family.
    reachable: bool,
}

#[derive(Debug, Serialize)]
struct Route {
    policy: String,
    nodes: Vec<Node>,
}

impl From<ExplainRouteReply> for Route {
    fn from(ExplainRouteReply { policy, nodes }: ExplainRouteReply) -> Self {
        let node = |it: RouteInfo| Node {
            node: it.node,
            unfit: (!it.unfit.is_empty()).then_some(it.unfit),
            has_log: it.has_log,
            score_percent: it.score,
            share_percent: it.share,
            reachable: it.reachable,
        };
        Self { policy, nodes: nodes.into_iter().map(node).collect() }
    }
}

impl Session {
    pub(crate) async fn route(&self, command: &RouteCommand) -> Result<Outcome, CliError> {
        let RouteCommand::Explain { ip, mount } = command;
        let request = ExplainRouteRequest { ip: ip.to_string(), mount: mount.into() };
        let call = async |mut admin: Admin| admin.explain_route(request).await;
        let reply = self.call(&format!("route explain {ip} {mount}"), Effect::Reads, call).await?;
        Ok(self.format_outcome(|| render::route(&reply, self.style), || Route::from(reply.clone())))
    }
}
