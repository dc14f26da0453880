//! Explains why a transcoding mount has no audio, and how to fix it.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::{Codec, MountName, NodeId};

use crate::{ClusterView, fitness::is_alive, label::node_label};

/// One sentence for each required codec that no node can encode, and one for each node that reports a transcoder
/// failure.
#[must_use]
pub fn problems(view: &ClusterView) -> Vec<String> {
    let living = || view.loads.iter().filter(|(node, _)| is_alive(view, **node));
    let mut without: BTreeMap<&str, Vec<&MountName>> = BTreeMap::new();
    for (name, mount) in view.catalog.mounts.iter() {
        let Some(codec) = mount.transcode.as_ref().map(|made| made.codec) else { continue };
        if !living().any(|(_, heard)| heard.load.transcoder.has(codec)) {
            without.entry(codec.name()).or_default().push(name);
        }
    }
    let nobody = |(codec, mounts): (&str, Vec<&MountName>)| {
        let more = if mounts.len() > 1 { format!(" and {} more", mounts.len() - 1) } else { String::new() };
        let first = mounts.first().map(ToString::to_string).unwrap_or_default();
        let found: BTreeSet<&str> = living().map(|(_, heard)| heard.load.transcoder.program.as_str()).collect();
        let advice = match found.iter().any(|program| !program.is_empty()) {
            true => format!("the installed liquidsoap lacks this encoder{}", ffmpeg(codec)),
            false => {
                "install liquidsoap on a node (apt install liquidsoap); the node detects it within a minute".to_owned()
            }
        };
        format!("{first}{more} cannot be transcoded: no node encodes {codec}; {advice}.")
    };
    let mut found: Vec<String> = without.into_iter().map(nobody).collect();
    let complains = |(node, text): (NodeId, &str)| format!("{}: {text}.", node_label(view, node));
    let said = living().map(|(node, heard)| (*node, heard.load.transcoder.problem.as_str()));
    found.extend(said.filter(|(_, problem)| !problem.is_empty()).map(complains));
    found
}

/// A hint for codecs that need liquidsoap's ffmpeg support.
fn ffmpeg(codec: &str) -> &'static str {
    if codec == Codec::Aac.name() { ", which comes with its ffmpeg support" } else { "" }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Transcode;

    use super::*;
    use crate::example::{Example, name};

    #[test]
    fn what_nobody_can_make_is_said_with_what_to_do() {
        let mut it = Example::nodes(2);
        it.mount("/live");
        for path in ["/a", "/b"] {
            it.mount(path).transcode = Some(Transcode::new(name("/live"), Codec::Aac));
        }
        assert_eq!(
            problems(&it.view),
            [
                "/a and 1 more cannot be transcoded: no node encodes aac; install liquidsoap on a node (apt install liquidsoap); the node \
                detects it within a minute."
            ]
        );
        it.load(2).transcoder.program = "Liquidsoap 2.1.3".into();
        assert!(problems(&it.view)[0].contains("ffmpeg"));
        it.load(2).transcoder.codecs.insert("aac".into());
        assert_eq!(problems(&it.view), [] as [String; 0]);
        it.load(2).transcoder.problem = "/a is not made: it ended".into();
        assert_eq!(problems(&it.view), ["host2: /a is not made: it ended."]);
    }
}

//~ living>reachable heard>report made>transcode nobody>describe_missing complains>describe_failure said>reported without>unsupported ffmpeg>ffmpeg_hint it>cluster what_nobody_can_make_is_said_with_what_to_do>missing_encoder_is_reported_with_its_fix
