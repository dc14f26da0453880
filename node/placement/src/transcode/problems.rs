//! Explains why a transcoding mount has no audio, and how to fix it.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::{Codec, MountName, NodeId};

use crate::{ClusterView, eligibility::is_alive, label::node_label};

/// One sentence for each required codec that no node can encode, and one for each node that reports a transcoder
/// failure.
#[must_use]
pub fn problems(view: &ClusterView) -> Vec<String> {
    let reachable = || view.loads.iter().filter(|(node, _)| is_alive(view, **node));
    let mut unsupported: BTreeMap<&str, Vec<&MountName>> = BTreeMap::new();
    for (name, mount) in view.catalog.mounts.iter() {
        let Some(codec) = mount.transcode.as_ref().map(|transcode| transcode.codec) else { continue };
        if !reachable().any(|(_, report)| report.load.transcoder.has(codec)) {
            unsupported.entry(codec.name()).or_default().push(name);
        }
    }
    let describe_missing = |(codec, mounts): (&str, Vec<&MountName>)| {
        let more = if mounts.len() > 1 { format!(" and {} more", mounts.len() - 1) } else { String::new() };
        let first = mounts.first().map(ToString::to_string).unwrap_or_default();
        let found: BTreeSet<&str> = reachable().map(|(_, report)| report.load.transcoder.program.as_str()).collect();
        let advice = match found.iter().any(|program| !program.is_empty()) {
            true => format!("the installed liquidsoap lacks this encoder{}", ffmpeg_hint(codec)),
            false => {
                "install liquidsoap on a node (apt install liquidsoap); the node detects it within a minute".to_owned()
            }
        };
        format!("{first}{more} cannot be transcoded: no node encodes {codec}; {advice}.")
    };
    let mut found: Vec<String> = unsupported.into_iter().map(describe_missing).collect();
    let describe_failure = |(node, text): (NodeId, &str)| format!("{}: {text}.", node_label(view, node));
    let reported = reachable().map(|(node, report)| (*node, report.load.transcoder.problem.as_str()));
    found.extend(reported.filter(|(_, problem)| !problem.is_empty()).map(describe_failure));
    found
}

/// A hint for codecs that need liquidsoap's ffmpeg support.
fn ffmpeg_hint(codec: &str) -> &'static str {
    if codec == Codec::Aac.name() { ", which is part of liquidsoap's ffmpeg support" } else { "" }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Transcode;

    use super::*;
    use crate::example::{Example, name};

    #[test]
    fn missing_encoder_is_reported_with_its_fix() {
        let mut cluster = Example::nodes(2);
        cluster.mount("/live");
        for path in ["/a", "/b"] {
            cluster.mount(path).transcode = Some(Transcode::new(name("/live"), Codec::Aac));
        }
        assert_eq!(
            problems(&cluster.view),
            [
                "/a and 1 more cannot be transcoded: no node encodes aac; install liquidsoap on a node (apt install liquidsoap); the node \
                detects it within a minute."
            ]
        );
        cluster.load(2).transcoder.program = "Liquidsoap 2.1.3".into();
        assert!(problems(&cluster.view)[0].contains("ffmpeg"));
        cluster.load(2).transcoder.codecs.insert("aac".into());
        assert_eq!(problems(&cluster.view), [] as [String; 0]);
        cluster.load(2).transcoder.problem = "/a is not made: it ended".into();
        assert_eq!(problems(&cluster.view), ["host2: /a is not made: it ended."]);
    }
}
