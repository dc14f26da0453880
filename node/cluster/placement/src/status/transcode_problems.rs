//! Explains why a transcoding mount has no audio, and how to fix it.

use std::collections::BTreeMap;

use autoradio_machine::MountName;

use crate::{
    ClusterView, label::first_and_more, nodes::eligibility::alive_loads, status::mount_warnings::MountWarning,
};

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
        let names = mounts.first().map(|first| first_and_more(first, mounts.len())).unwrap_or_default();
        let programs = || alive_loads(view).map(|(_, load)| &load.transcoder).filter(|it| !it.program.is_empty());
        let advice = match programs().next() {
            None => {
                "install liquidsoap or ffmpeg on a server that runs without --liquidsoap off; the server detects it within a minute"
            }
            Some(_) if programs().all(|it| it.uses_ffmpeg) => "the installed ffmpeg lacks this encoder",
            Some(_) => "the installed liquidsoap lacks this encoder; start a server with --transcoder ffmpeg",
        };
        let text = format!("{names} cannot be transcoded: no server encodes {codec}; {advice}.");
        MountWarning { mounts: mounts.into_iter().cloned().collect(), text }
    };
    unsupported.into_iter().map(describe_missing).collect()
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Codec, Transcode};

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
                "/a and 1 more cannot be transcoded: no server encodes aac; install liquidsoap or ffmpeg on a server that runs \
                without --liquidsoap off; the server detects it within a minute."
            ]
        );
        cluster.load(2).transcoder.program = "Liquidsoap 2.1.3".into();
        assert!(problems(&cluster.view)[0].contains("--transcoder ffmpeg"));
        cluster.load(2).transcoder.uses_ffmpeg = true;
        assert!(problems(&cluster.view)[0].contains("the installed ffmpeg lacks"));
        cluster.load(2).transcoder.codecs.insert("aac".into());
        assert_eq!(problems(&cluster.view), [] as [String; 0]);
    }
}
