//! The problems that concern single mounts or their sources. They are shown, but never change the cluster's health.

use std::collections::BTreeMap;

use autoradio_machine::{Audio, AudioCaller, AudioRefusal, Catalog, Mount, MountName};
use autoradio_text::{Action, redact};

use crate::{
    ClusterView,
    label::{members_by_name, node_label},
    nodes::eligibility::alive_report,
    status::transcode_problems,
};

/// A problem of mounts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MountWarning {
    /// The mounts that have the problem.
    pub mounts: Vec<MountName>,
    /// The problem and its fix.
    pub text: String,
}

/// All warnings, with secrets redacted.
#[must_use]
pub fn all(view: &ClusterView) -> Vec<MountWarning> {
    let mut warnings = Vec::new();
    for &id in members_by_name(view) {
        let Some(report) = alive_report(view, id) else { continue };
        warnings.extend(report.load.mount_warnings.iter().map(|(mount, text)| MountWarning {
            mounts: vec![mount.clone()],
            text: format!("{}: {text}.", node_label(view, id)),
        }));
    }
    warnings.extend(transcode_problems::missing_encoders(view));
    warnings.extend(view.catalog.mounts.keys().filter_map(|mount| {
        let text = format!("The source of {mount} was refused: {}.", view.refused(mount)?);
        Some(MountWarning { mounts: vec![mount.clone()], text })
    }));
    for (name, mount) in &view.catalog.mounts {
        let texts = withheld_audio(&view.catalog, name, mount);
        warnings.extend(texts.map(|text| MountWarning { mounts: vec![name.clone()], text }));
    }
    // Warnings quote errors of other programs and servers, which may contain secrets.
    warnings.into_iter().map(|it| MountWarning { text: redact::urls_in(&it.text), ..it }).collect()
}

/// Explains why a mount is closed, and why it does not play some of its fallbacks.
fn withheld_audio<'a>(catalog: &'a Catalog, name: &'a MountName, mount: &'a Mount) -> impl Iterator<Item = String> {
    let closed = mount.transcode.as_ref().and_then(|_| match catalog.permit_audio(AudioCaller::Listener(&|_| true), Audio::Live(name)) {
        Err(AudioRefusal::SourceDeleted(source)) => Some(format!(
            "{name} is closed, because its source {source} does not exist and may have been private; create that mount, \
             or choose another source{}.", Action::EditTranscodingMount.on(name)
        )),
        _ => None,
    });
    let fallbacks = mount.fallback_mounts().filter_map(move |other| {
        let refusal = catalog.permit_audio(AudioCaller::Fallback(name), Audio::Live(other));
        let Err(AudioRefusal::Protected(protected)) = refusal else { return None };
        Some(format!(
            "{name} does not play its fallback {other}, because {protected} has listener rules. To pass that audio on, \
             an owner must set the fallback again{}.",
            Action::EditMount.on(name).with(format!("--add-fallback {}", autoradio_text::shell::quote(other)))
        ))
    });
    closed.into_iter().chain(fallbacks)
}

/// The texts of [`all`] for each mount that has a warning.
#[must_use]
pub fn by_mount(view: &ClusterView) -> BTreeMap<MountName, Vec<String>> {
    let mut texts = BTreeMap::<_, Vec<_>>::new();
    for MountWarning { mounts, text } in all(view) {
        for mount in mounts {
            texts.entry(mount).or_default().push(text.clone());
        }
    }
    texts
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Codec, Transcode};

    use super::*;
    use crate::{
        example::{Example, name},
        status::health::{HealthStatus, health},
    };

    #[track_caller]
    fn assert_only_warns(cluster: &Example, text: &str) {
        let found = health(&cluster.view);
        assert_eq!((found.status, found.problems.len()), (HealthStatus::Healthy, 0), "{found:?}");
        assert!(matches!(&found.messages()[..], [one] if one.contains(text)), "{found:?}");
        assert_eq!(by_mount(&cluster.view), [(name("/a"), found.messages())].into());
    }

    #[test]
    fn each_problem_of_a_mount_leaves_the_cluster_healthy() {
        let faults: [fn(&mut Example); 3] = [
            |it| it.load(2).mount_warnings = vec![(name("/a"), "anything about /a".into())],
            |it| it.load(2).refused = [(name("/a"), "it is no audio".into())].into(),
            |it| it.mount("/a").transcode = Some(Transcode::new(name("/live"), Codec::Aac)),
        ];
        for fault in faults {
            let mut cluster = Example::nodes(2);
            cluster.mount("/a");
            cluster.mount("/live");
            fault(&mut cluster);
            assert_only_warns(&cluster, "/a");
        }
    }
}
