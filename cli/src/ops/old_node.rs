//! Decides what `apply` and `import` may send to a node below feature level 5. This module does no IO.
//!
//! Such a node ignores fields that it does not know, so it would create a protected mount without the rule that
//! protects it.

use autoradio_machine::Setting;
use autoradio_proto::admin::{MountSettings, SettingInfo};
use autoradio_settings::{Json, Settings};

/// The advice for a setting that a node below feature level 5 cannot store.
pub(super) const ADVICE: &str = "the node runs an older version; upgrade all nodes, and try again";

/// The mount settings that existed before feature level 5.
const SETTINGS: &str = "burst hold max-listeners public title description genre url charset source-timeout chain sid \
    fallback fallback-after silence-after hls-aac variants relay transcode";

/// Whether the node that listed these cluster settings is below feature level 5.
pub(super) fn is_old(settings: &[SettingInfo]) -> bool {
    settings.iter().all(|setting| setting.name != Setting::ExtraHttpPorts.name())
}

pub(super) fn knows(setting: &str) -> bool {
    SETTINGS.split(' ').any(|known| known == setting)
}

/// The first of the given settings that a node below feature level 5 would ignore.
pub(super) fn unknown_setting(settings: &MountSettings) -> Option<&'static str> {
    let json = Json::of(settings);
    MountSettings::TABLE.iter().find(|it| !knows(it.name) && it.value_in(json.object()).is_some()).map(|it| it.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listener_rules_are_unknown_to_an_old_node() {
        let old = MountSettings { title: Some("A".into()), public: Some(false), ..MountSettings::default() };
        assert_eq!(unknown_setting(&old), None);
        assert_eq!(unknown_setting(&MountSettings { require_account: Some(true), ..old }), Some("require-account"));
        assert!(SETTINGS.split(' ').all(|name| MountSettings::TABLE.iter().any(|setting| setting.name == name)));
    }
}
