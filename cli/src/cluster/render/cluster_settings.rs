//! Text output for cluster settings.

use autoradio_proto::admin::SettingInfo;
use autoradio_text::sanitize;

use crate::base::output::table::pairs;

/// The output of `cluster show`.
pub(crate) fn settings(settings: &[SettingInfo]) -> String {
    let rows: Vec<_> = settings.iter().map(|info| (info.name.as_str(), setting(info))).collect();
    pairs(&rows) + "\nTo change a setting on all nodes: radioctl cluster set NAME VALUE\n"
}

/// A setting's value, marked if it is the default.
pub(crate) fn setting(info: &SettingInfo) -> String {
    let value = if info.value.is_empty() { "none".into() } else { sanitize::line(&info.value) };
    if info.is_default { format!("{value} (default)") } else { value }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_marked() {
        let info = |name: &str, value: &str, is_default| SettingInfo {
            name: name.into(),
            value: value.into(),
            is_default,
            ..SettingInfo::default()
        };
        let all = [info("domain", "radio.example", false), info("nameservers", "", true), info("hold", "30s", true)];
        insta::assert_snapshot!(settings(&all), @r"
          domain       radio.example
          nameservers  none (default)
          hold         30s (default)

        To change a setting on all nodes: radioctl cluster set NAME VALUE
        ");
    }
}
