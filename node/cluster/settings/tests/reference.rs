//! Generates `docs/reference/settings.md`, and checks that the committed page is current.

use std::{fs, ops::RangeInclusive, path::Path};

use autoradio_machine::{Setting as ClusterSetting, format_time};
use autoradio_placement::settings::default_of;
use autoradio_settings::{Kind, Setting, TABLES};

const MOUNT_INTRO: &str = "\
# Settings

<!-- Generated from the code. To update: UPDATE_DOCS=1 cargo test -p autoradio-settings --test reference -->

Mounts, shows, playlists, DJs and alerts all work alike. Their `create` and `edit` commands take the options below, and
`--clear NAME` resets one. In a file for `radioctl apply`, each option is a key without the leading `--`. The JSON field is the
name in `radioctl -o json` and in the HTTP API.

A [duration](values.md#durations) is written as in `500ms`, `2m` or `30 days`; in JSON, its unit ends the field's name.
To give a list, repeat its option, or write an array in a file. A new list replaces the old one. A mount's lists and an alert's
conditions may also be separated by commas.

## Mount settings

Change these with `radioctl edit-mount`.
";

const HEADER: &str = "
| Option | JSON field | Type | Default | Limits | Meaning |
|---|---|---|---|---|---|
";

const CLUSTER_INTRO: &str = "
## Cluster settings

All nodes share these settings. `radioctl cluster set NAME VALUE` changes one without a restart,
`radioctl cluster unset NAME` resets it, and `radioctl cluster show` lists them. Some are also daemon options of the same
name, which set the initial value when the cluster is created.

| Name | Type | Default | Limits | Meaning |
|---|---|---|---|---|
";

fn row(cells: &[&str]) -> String {
    cells.iter().map(|cell| format!("| {} ", cell.replace('|', "\\|"))).collect::<String>() + "|\n"
}

fn numbers(range: &RangeInclusive<u32>) -> String {
    match (range.start(), *range.end()) {
        (min, u32::MAX) => format!("at least {min}"),
        (min, max) => format!("{min} to {max}"),
    }
}

fn setting_row(setting: &Setting, prefix: &str) -> String {
    let time = |ms: &u32| format_time((*ms).into());
    let (kind, limits) = match &setting.kind {
        Kind::Duration(range) => ("duration".into(), Some(format!("{} to {}", time(range.start()), time(range.end())))),
        Kind::LongDuration(range) => {
            let [min, max] = [range.start(), range.end()].map(|seconds| format_time(u64::from(*seconds) * 1_000));
            ("duration".into(), Some(format!("{min} to {max}")))
        }
        Kind::Count(range) | Kind::Number(range) => ("number".into(), Some(numbers(range))),
        Kind::Integer(range) => ("number".into(), Some(format!("{} to {}", range.start(), range.end()))),
        Kind::Time => ("time".into(), None),
        Kind::Choices(choices) => (format!("list of `{}`", choices.join("`, `")), None),
        Kind::Switch | Kind::OptionalBool | Kind::Flag => ("boolean".into(), None),
        Kind::Text(_) | Kind::Paragraph => ("text".into(), None),
        Kind::Choice(choices) => (format!("`{}`", choices.join("`, `")), None),
        Kind::List(item, max) | Kind::Items(item, max) => (format!("list of `{item}`"), Some(format!("{max} items"))),
        Kind::Group(_) | Kind::Section(_) => ("group".to_owned(), None),
    };
    let limits = limits.as_deref().into_iter().chain(setting.limits).collect::<Vec<_>>().join("; ");
    let default = setting.default.unwrap_or(match setting.kind {
        _ if setting.is_required || setting.is_permanent => "required",
        Kind::Switch | Kind::Flag => "false",
        _ => "none",
    });
    let (option, field) = (format!("`--{}`", setting.name), format!("`{prefix}{}`", setting.field));
    row(&[&option, &field, &kind, default, &limits, setting.help])
}

fn group_section(group: &Setting) -> String {
    let Setting { name, field, help, .. } = group;
    let usage = match group.kind {
        Kind::Section(_) => {
            format!("These options have [their own commands](radioctl.md), and form the table `{name}` in a file.")
        }
        _ => format!("The other options require the first. `--clear {name}` resets all of them."),
    };
    let rows: String = group.members().iter().map(|member| setting_row(member, &format!("{field}."))).collect();
    format!("\n### {name}\n\n{help}. A change replaces the whole group.\n{usage}\n{HEADER}{rows}")
}

fn cluster_row(setting: ClusterSetting) -> String {
    let default = match default_of(setting) {
        "" => "none".to_owned(),
        value => format!("`{value}`"),
    };
    let (kind, limits) = setting.type_and_limits();
    row(&[&format!("`{setting}`"), kind, &default, &limits, setting.help()])
}

#[test]
fn settings_reference_is_current() {
    let (plain, groups): (Vec<_>, Vec<_>) = TABLES[0].1.iter().partition(|setting| setting.members().is_empty());
    let mut page = format!("{MOUNT_INTRO}{HEADER}");
    page.extend(plain.into_iter().map(|setting| setting_row(setting, "")));
    page.extend(groups.into_iter().map(group_section));
    for (resource, table) in &TABLES[1..] {
        let title = if *resource == "dj" { "DJ".to_owned() } else { resource[..1].to_uppercase() + &resource[1..] };
        page += &format!("\n## {title} settings\n\nChange these with `radioctl {resource} edit`.\n{HEADER}");
        page.extend(table.iter().map(|setting| setting_row(setting, "")));
    }
    page += CLUSTER_INTRO;
    page.extend(ClusterSetting::ALL.map(cluster_row));
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/reference/settings.md");
    if std::env::var_os("UPDATE_DOCS").is_some() {
        fs::write(&path, &page).unwrap();
    }
    let committed = fs::read_to_string(&path).unwrap();
    assert!(committed == page, "docs/reference/settings.md is out of date: run this test with UPDATE_DOCS=1");
}
