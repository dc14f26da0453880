//! `listener connected`.

use std::time::Duration;

use autoradio_proto::admin::{ConnectedInfo, ListConnectedReply, ListConnectedRequest};
use autoradio_text::{duration, sanitize};
use serde_json::{Value, json};

use crate::base::{
    error::{CliError, Effect},
    output::{
        OutputStyle,
        table::{Column, table},
        units::plural,
    },
    session::{Ops, Outcome, Session},
};

impl Session {
    pub(super) async fn connected_listeners(&self, mount: &str) -> Result<Outcome, CliError> {
        let request = ListConnectedRequest { mount: mount.into() };
        let call = async |mut ops: Ops| ops.list_connected(request).await;
        let mut reply = self.call(&format!("listener connected {mount}"), Effect::Reads, call).await?;
        reply.listeners.sort_by_key(|listener| std::cmp::Reverse(listener.lag_ms.unwrap_or(0) / 1_000));
        let to_json = || json!({"listeners": Vec::from_iter(reply.listeners.iter().map(to_json)), "slow": reply.slow});
        Ok(self.format_outcome(|| to_text(mount, &reply, self.style), to_json))
    }
}

fn to_json(ConnectedInfo { id, ip, user_agent, connected_s, node, lag_ms }: &ConnectedInfo) -> Value {
    json!({"id": id, "ip": ip, "user_agent": user_agent, "connected_s": connected_s, "node": node, "lag_ms": lag_ms})
}

fn to_text(mount: &str, reply: &ListConnectedReply, style: OutputStyle) -> String {
    let columns = [
        ("ADDRESS", Column::Text),
        ("NODE", Column::Text),
        ("CONNECTED", Column::Number),
        ("LAG", Column::Number),
        ("PLAYER", Column::Truncated),
    ];
    let row = |listener: &ConnectedInfo| {
        let lag = listener.lag_ms.map_or_else(|| "-".into(), |ms| format!("{}.{} s", ms / 1_000, ms % 1_000 / 100));
        let connected = duration::show(Duration::from_secs(listener.connected_s));
        vec![listener.ip.clone(), listener.node.clone(), connected, lag, listener.user_agent.clone()]
    };
    let list = match &reply.listeners[..] {
        [] => format!("Nobody listens to {}.\n", sanitize::line(mount)),
        listeners => table(style, &columns, listeners.iter().map(row).collect()),
    };
    match usize::try_from(reply.slow).unwrap_or(usize::MAX) {
        0 => list,
        slow => format!(
            "{list}\nSince the nodes started, a listener has missed audio or was dropped for being too slow {}.\n",
            plural(slow, "time")
        ),
    }
}
