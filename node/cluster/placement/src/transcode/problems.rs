//! Explains why a transcoding mount has no audio, and how to fix it.

use std::collections::BTreeMap;

use autoradio_machine::{Codec, MountName};

use crate::{ClusterView, eligibility::alive_loads, mount_warnings::MountWarning};

/// One warning for each required codec that no node can encode.
pub(crate) fn missing_encoders(view: &ClusterView) -> Vec<MountWarning> {
    let mut unsupported: BTreeMap<&str, Vec<&MountName>> = BTreeMap::new();
    for (name, mount) in view.catalog.mounts.iter() {
        let Some(codec) = mount.transcode.as_ref().map(|transcode| transcode.codec) else { continue };
        if !alive_loads(view).any(|(_, load)| load.transcoder.has(codec)) {
            unsupported.entry(codec.name()).or_default().push(name);
        }
    }
    let describe_missing = |(codec, mounts): (&str, Vec<&MountName>)| {
        let more = if mounts.len() > 1 { format!(" and {} more", mounts.len() - 1) } else { String::new() };
        let first = mounts.first().map(ToString::to_string).unwrap_or_default();
        let advice = match alive_loads(view).any(|(_, load)| !load.transcoder.program.is_empty()) {
            true => format!("the installed liquidsoap lacks this encoder{}", ffmpeg_hint(codec)),
            false => {
                "install liquidsoap on a node (apt install liquidsoap); the node detects it within a minute".to_owned()
            }
        };
        let text = format!("{first}{more} cannot be transcoded: no node encodes {codec}; {advice}.");
        MountWarning { mounts: mounts.into_iter().cloned().collect(), text }
    };
    unsupported.into_iter().map(describe_missing).collect()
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
        let problems = |view: &ClusterView| missing_encoders(view).into_iter().map(|it| it.text).collect::<Vec<_>>();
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
    }
}
