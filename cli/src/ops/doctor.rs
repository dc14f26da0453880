//! `doctor`. The nodes examine and judge; this asks.

use std::net::IpAddr;

use autoradio_proto::admin::{DoctorRequest, FindingInfo};
use serde_json::json;

use super::Ops;
use crate::{
    command::{Outcome, Session},
    error::{CliError, Effect},
    exit::Exit,
    progress, render,
};

impl Session {
    pub(super) async fn doctor(&self, resolver: Option<IpAddr>) -> Result<Outcome, CliError> {
        let _progress = progress::waiting("examining all nodes");
        let request = DoctorRequest { resolver: resolver.map(|ip| ip.to_string()).unwrap_or_default() };
        let ask = async |mut ops: Ops| ops.doctor(request).await;
        let findings = self.ask_ops("doctor", Effect::Reads, ask).await?.findings;
        let one =
            |it: &FindingInfo| json!({"topic": it.topic, "severity": it.severity, "text": it.text, "cure": it.cure});
        let all = || json!({"findings": findings.iter().map(one).collect::<Vec<_>>()});
        let exit = if findings.iter().any(|it| it.severity == "problem") { Exit::Degraded } else { Exit::Ok };
        Ok(Outcome { exit, ..self.done(|| render::findings(&findings, self.look), all) })
    }
}
