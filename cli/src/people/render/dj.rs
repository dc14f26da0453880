//! Text output of the `dj` commands.

use autoradio_proto::admin::{DjInfo, MountInfo};
use autoradio_text::{sanitize, shell};

use crate::{
    base::output::{
        OutputStyle,
        table::{Column, table},
        units::time,
    },
    streams::render::mount::{encoder, shoutcast},
};

/// Describes a new DJ, including the settings for their encoder.
pub(crate) fn new_dj(mount: &MountInfo, dj: &DjInfo, password: &str) -> String {
    let (name, path) = (sanitize::line(&dj.name), sanitize::line(&mount.name));
    let own = MountInfo { username: dj.name.clone(), ..mount.clone() };
    let reset_hint = format!("radioctl dj reset-password {} {}", shell::quote(&mount.name), shell::quote(&dj.name));
    // SHOUTcast has no username, so the DJ's name goes into the password.
    let encoders = encoder(&own, password, &reset_hint) + &shoutcast(mount, &format!("{}:{password}", dj.name));
    let on = if dj.slots.is_empty() { "" } else { " on" };
    format!("{name} can stream to {path}{on}{}.\n{encoders}", times(dj))
}

/// The table of a mount's DJs.
pub(crate) fn djs(mount: &str, djs: &[DjInfo], style: OutputStyle) -> String {
    if djs.is_empty() {
        return format!("This mount has no DJs. To add one: radioctl dj create {} NAME\n", shell::quote(mount));
    }
    let columns = [
        ("DJ", Column::Text),
        ("PRIORITY", Column::Number),
        ("SCHEDULE", Column::Text),
        ("ON AIR", Column::Text),
        ("LIBRARY", Column::Text),
    ];
    let row = |dj: &DjInfo| {
        let times = times(dj);
        let times = if times.is_empty() { "always" } else { times.trim() };
        let on_air = if dj.on_air { "yes" } else { "" };
        let library = if dj.to_settings().library == Some(true) { "yes" } else { "" };
        vec![dj.name.clone(), dj.priority.to_string(), times.to_owned(), on_air.to_owned(), library.to_owned()]
    };
    table(style, &columns, djs.iter().map(row).collect())
}

fn times(dj: &DjInfo) -> String {
    let from = dj.from_ms.map_or_else(String::new, |ms| format!(" from {}", time(ms)));
    let until = dj.until_ms.map_or_else(String::new, |ms| format!(" until {}", time(ms)));
    let slots: Vec<_> =
        dj.slots.iter().cloned().chain(dj.shows.iter().map(|show| format!("show \"{show}\""))).collect();
    let has_no_time = dj.to_settings().any_time == Some(false);
    let slots = if slots.is_empty() {
        if has_no_time { " at no time" } else { "" }.into()
    } else {
        format!(" {}", sanitize::line(&slots.join(", ")))
    };
    slots + &from + &until
}

#[cfg(test)]
mod tests {
    use autoradio_proto::admin::DjSettings;

    use super::*;

    #[test]
    fn list_shows_priority_schedule_and_library() {
        let anna = DjInfo { name: "anna".into(), priority: 10, on_air: true, ..DjInfo::default() };
        let settings = DjSettings { until_ms: Some(1_795_892_430_000), library: Some(true), ..DjSettings::default() };
        let ben = DjInfo::new("ben".into(), settings);
        insta::assert_snapshot!(djs("/a", &[anna, ben], OutputStyle::default()), @r"
        DJ    PRIORITY  SCHEDULE                    ON AIR  LIBRARY
        anna        10  always                      yes
        ben          0  until 2026-11-28T19:00:30Z          yes
        ");
        assert!(djs("/a", &[], OutputStyle::default()).contains("dj create /a NAME"));
    }
}
