//! The `doctor` command. The nodes run the checks; radioctl only prints the findings.

use std::net::IpAddr;

use autoradio_proto::admin::{DoctorReply, DoctorRequest, FindingInfo, LinkInfo};
use serde_json::json;

use super::render;
use crate::base::{
    error::{CliError, Effect},
    exit::Exit,
    output::progress,
    session::{Ops, Outcome, Session},
};

impl Session {
    pub(super) async fn doctor(&self, resolver: Option<IpAddr>) -> Result<Outcome, CliError> {
        let _progress = progress::spinner("checking all nodes");
        let request = DoctorRequest { resolver: resolver.map(|ip| ip.to_string()).unwrap_or_default() };
        let call = async |mut ops: Ops| ops.doctor(request).await;
        let DoctorReply { findings, links } = self.call("doctor", Effect::Reads, call).await?;
        let one =
            |it: &FindingInfo| json!({"topic": it.topic, "severity": it.severity, "text": it.text, "cure": it.cure});
        let link = |it: &LinkInfo| {
            json!({
                "from": it.from, "to": it.to, "rtt_ms": it.rtt_ms, "loss_ppm": it.loss_ppm, "uses_bbr": it.uses_bbr,
                "replication_lag_ms": it.replication_lag_ms,
            })
        };
        let all = || {
            let links: Vec<_> = links.iter().map(link).collect();
            json!({"findings": findings.iter().map(one).collect::<Vec<_>>(), "links": links})
        };
        let exit = if findings.iter().any(|it| it.severity == "problem") { Exit::Degraded } else { Exit::Ok };
        Ok(Outcome { exit, ..self.format_outcome(|| render::findings(&findings, self.style), all) })
    }
}
