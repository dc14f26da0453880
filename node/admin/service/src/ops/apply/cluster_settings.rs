//! Plans the cluster's settings. The rest of a request is planned with their new values.

use std::sync::Arc;

use autoradio_cluster::raft::RaftHandle;
use autoradio_machine::{Catalog, Setting, Settings};
use autoradio_placement::{ClusterView, settings::ClusterSettings};
use autoradio_proto::admin::{SettingChange, SettingValue};
use tonic::Status;

use super::{
    report::{Subject, check_unique},
    writes::{Write, Writes},
};
use crate::cluster_settings::{check, has_value, parse};

/// A setting that gets another value.
pub(super) struct NewValue {
    setting: Setting,
    given: String,
    value: String,
}

impl NewValue {
    /// Name servers need their DNS records, and a mount may need a setting until it is changed.
    fn follows_the_rest(&self) -> bool {
        self.value.is_empty() || self.setting == Setting::Nameservers
    }
}

fn subject(name: &str) -> Subject<'_> {
    Subject { mount: "", kind: "setting", name }
}

/// The values that differ from the stored ones. `options` are those of this node.
pub(super) fn new_values(
    stored: &Settings,
    options: &Settings,
    wanted: &[SettingValue],
) -> Result<Vec<NewValue>, Status> {
    check_unique(wanted.iter().map(|it| subject(&it.name)), str::to_owned)?;
    let mut values = Vec::new();
    for SettingValue { name, value: given } in wanted {
        let setting = Setting::from_name(name).map_err(|error| subject(name).rejected(error.to_string()))?;
        // An export shows a secret in this form.
        if stored.get(&setting).is_some_and(|stored| setting.shown(stored) == *given) {
            continue;
        }
        let value = parse(setting, given).map_err(|status| subject(name).failed(&status))?;
        if !has_value(stored, options, setting, &value) {
            values.push(NewValue { setting, given: given.clone(), value });
        }
    }
    Ok(values)
}

/// The view in which the settings have these values.
pub(super) fn view_with<'a>(
    mut view: ClusterView,
    options: &Settings,
    values: impl IntoIterator<Item = &'a NewValue>,
) -> ClusterView {
    Arc::make_mut(&mut view.catalog.settings).extend(values.into_iter().map(|it| (it.setting, it.value.clone())));
    let settings = ClusterSettings::of(&view.catalog.settings, options);
    view.settings = Arc::new(ClusterSettings { zone_rules: view.catalog.zone_rules.clone(), ..settings });
    view
}

/// Checks each value against the final state of everything else.
pub(super) async fn check_all(
    raft: &RaftHandle,
    before: &ClusterView,
    after: &Catalog,
    values: &[NewValue],
) -> Result<(), Status> {
    let catalog = Catalog { settings: before.catalog.settings.clone(), ..after.clone() };
    for NewValue { setting, given, value } in values {
        let others = values.iter().filter(|other| other.setting != *setting);
        let view = ClusterView { catalog: catalog.clone(), ..before.clone() };
        let checked = check(raft, view_with(view, raft.configured_settings(), others), *setting, given, value).await;
        checked.map_err(|status| subject(setting.name()).failed(&status))?;
    }
    Ok(())
}

/// Adds each value to the writes that precede the mounts, or to those that follow them.
pub(super) fn plan(stored: &Settings, values: Vec<NewValue>, early: &mut Writes, late: &mut Writes) {
    for new in values {
        let (setting, writes) = (new.setting, if new.follows_the_rest() { &mut *late } else { &mut *early });
        let old = stored.get(&setting).map(|old| setting.shown(old)).unwrap_or_default();
        let change = SettingChange { name: setting.name().into(), old, new: setting.shown(&new.value) };
        writes.push(Write::Setting(setting, new.value), vec![subject(setting.name()).saved(true, vec![change])]);
    }
}
