//! The values that programs read from a release: JSON, events, webhooks, metrics and exit codes.
//!
//! `scenario.sh` prints the same observations for every version. The fixture holds a release's observations, and the
//! check compares them with those of the current build. Fields may be added. Any other difference must be listed in
//! `varying.txt` or `differences.txt`.

use std::{collections::BTreeMap, path::Path};

use serde_json::{Value, json};

use super::{Release, input, lines, read_json, shell_ok, write_json};

const FILE: &str = "values.json";

/// Some values depend on the day and the hour, such as whether a DJ may send. The scenario therefore always starts on
/// Monday, 4 January 2027, at 12:10 UTC, which is outside all its slots.
const START_S: u64 = 1_799_064_600;

/// Lists of this name describe the settings that a version knows, so they may gain items.
const GROWING_LIST: &str = ".settings";

/// Each value by its path, such as `on air: radioctl -o json status => .out.mounts[/live.mp3].listeners`.
type Values = BTreeMap<String, Value>;

/// Writes the fixture with the release's binaries.
pub fn record(release: &Release, binaries: &Path) {
    write_json(&release.fixture(FILE), &observe(release, Some(binaries)));
}

/// Runs the scenario once with the current build, and compares the result with each release's fixture.
pub fn check() {
    let releases = Release::all();
    let current = flatten_steps(&observe(releases.last().expect("there is a release"), None));
    let (varying, permitted) = (lines(&input("varying.txt")), lines(&input("differences.txt")));
    let mut failures = Vec::new();
    for release in &releases {
        let recorded = flatten_steps(&read_json(&release.fixture(FILE)));
        assert!(!recorded.is_empty(), "something was recorded");
        let found = compare(&recorded, &current, &varying, &permitted_for(&release.commit, &permitted));
        failures.extend(found.into_iter().map(|failure| format!("{}: {failure}", release.commit)));
    }
    assert!(failures.is_empty(), "values differ from those of earlier releases:\n{}", failures.join("\n"));
}

/// Runs the scenario through the release's part. Returns the exit code and the output of each step.
fn observe(release: &Release, binaries: Option<&Path>) -> Values {
    let mut cluster = super::single_host(binaries);
    super::turn_clock_back(&mut cluster, START_S);
    cluster.init();
    super::wait_healthy(&cluster, 1);
    let output = shell_ok(&cluster, 1, &format!("bash '{}' {}", input("scenario.sh").display(), release.commit));
    let parse = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| Value::from(text.trim_end()));
    let mut steps = Values::new();
    for record in output.split_terminator('\0').collect::<Vec<_>>().chunks(4) {
        let [name, code, out, err] = record else { panic!("scenario.sh printed an incomplete record: {record:?}") };
        // Standard error is for people, unless it is JSON.
        let step = json!({"exit": parse(code), "out": parse(out), "err": serde_json::from_str::<Value>(err).ok()});
        assert!(steps.insert((*name).to_owned(), step).is_none(), "scenario.sh has two steps named {name:?}");
    }
    steps
}

fn flatten_steps(steps: &Values) -> Values {
    let mut values = Values::new();
    steps.iter().for_each(|(name, step)| flatten(step, format!("{name} => "), &mut values));
    values
}

/// Adds each plain value. A list's items are identified by their names if they have distinct ones, and otherwise by their
/// positions. `PATH[]` holds the names or the length, so that an added or moved item is a difference.
fn flatten(value: &Value, path: String, values: &mut Values) {
    match value {
        Value::Object(fields) => {
            fields.iter().for_each(|(name, field)| flatten(field, format!("{path}.{name}"), values));
            values.insert(path, json!({}));
        }
        Value::Array(items) => {
            let named: BTreeMap<_, _> = items.iter().filter_map(|item| Some((item["name"].as_str()?, item))).collect();
            let outline = if !items.is_empty() && named.len() == items.len() {
                named.iter().for_each(|(name, item)| flatten(item, format!("{path}[{name}]"), values));
                items.iter().map(|item| item["name"].clone()).collect()
            } else {
                items.iter().enumerate().for_each(|(index, item)| flatten(item, format!("{path}[{index}]"), values));
                Value::from(items.len())
            };
            if !path.ends_with(GROWING_LIST) {
                values.insert(format!("{path}[]"), outline);
            }
        }
        _ => {
            values.insert(path, value.clone());
        }
    }
}

/// The patterns of `differences.txt` for one release. Each indented line there is `COMMIT,COMMIT… PATTERN`.
fn permitted_for<'a>(commit: &str, lines: &'a [String]) -> Vec<&'a str> {
    assert!(lines.first().is_none_or(|line| !line.starts_with(' ')), "differences.txt starts with a reason");
    let entries = lines.iter().filter(|line| line.starts_with(' '));
    let entries = entries.map(|line| line.trim_start().split_once(' ').expect("commits and a pattern"));
    entries.filter(|(commits, _)| commits.split(',').any(|it| it == commit)).map(|(_, pattern)| pattern).collect()
}

/// Returns each difference that no pattern permits, and each pattern that matches no difference.
fn compare(recorded: &Values, current: &Values, varying: &[String], permitted: &[&str]) -> Vec<String> {
    let mut differences = Vec::new();
    for (path, old) in recorded {
        match current.get(path) {
            None => differences.push(format!("{path} was {old} and is missing")),
            Some(new) if new == old || normalize(path, new, varying) == normalize(path, old, varying) => {}
            Some(new) => differences.push(format!("{path} was {old} and is {new}")),
        }
    }
    let unlisted = differences.iter().filter(|it| !permitted.iter().any(|pattern| matches(pattern, it))).cloned();
    let stale = permitted.iter().filter(|pattern| !differences.iter().any(|it| matches(pattern, it)));
    unlisted.chain(stale.map(|pattern| format!("differences.txt lists {pattern}, which does not occur"))).collect()
}

/// Reduces a value that `varying.txt` lists to the part that every run has in common.
fn normalize(path: &str, value: &Value, varying: &[String]) -> String {
    let mut rules = varying.iter().map(|line| line.split_once(' ').expect("a kind and a pattern"));
    match (rules.find(|(_, pattern)| matches(pattern, path)), value) {
        (Some(("any", _)), Value::String(text)) if !text.is_empty() => "a string".into(),
        (Some(("any", _)), Value::Number(_)) => "a number".into(),
        (Some(("digits", _)), _) => value.to_string().replace(|it: char| it.is_ascii_digit(), "0"),
        (Some(("any", _)) | None, _) => value.to_string(),
        (Some((kind, _)), _) => panic!("varying.txt: unknown kind {kind:?}"),
    }
}

/// Whether the whole text matches the pattern, in which `*` stands for any text.
fn matches(pattern: &str, text: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == text };
    text.strip_prefix(start)
        .is_some_and(|text| (0..=text.len()).any(|at| text.get(at..).is_some_and(|it| matches(rest, it))))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failures(recorded: Value, current: Value, permitted: &[&str]) -> Vec<String> {
        let [recorded, current] = [recorded, current].map(|step| flatten_steps(&Values::from([("a".into(), step)])));
        compare(&recorded, &current, &["any *.id".into(), "digits *.time".into()], permitted)
    }

    #[test]
    fn fields_and_settings_may_be_added() {
        let current = json!({"new": 1, "settings": [{"name": "new"}, {"name": "old"}]});
        assert!(failures(json!({"settings": [{"name": "old"}]}), current, &[]).is_empty());
    }

    #[test]
    fn changed_and_missing_values_and_added_items_are_differences() {
        let found = failures(json!({"a": 1, "b": null, "c": [1]}), json!({"a": 2, "c": [1, 1]}), &[]);
        assert_eq!(found, ["a => .a was 1 and is 2", "a => .b was null and is missing", "a => .c[] was 1 and is 2"]);
    }

    #[test]
    fn varying_values_keep_their_type_and_format() {
        let recorded = json!({"id": "abc", "time": 1_700});
        assert!(failures(recorded.clone(), json!({"id": "d", "time": 1_999}), &[]).is_empty());
        assert_eq!(failures(recorded, json!({"id": 4, "time": 1_700_000}), &[]).len(), 2);
    }

    #[test]
    fn a_permitted_difference_must_occur() {
        let permitted = ["* => .a was 1 and is 2"];
        assert!(failures(json!({"a": 1}), json!({"a": 2}), &permitted).is_empty());
        assert_eq!(failures(json!({"a": 1}), json!({"a": 1}), &permitted).len(), 1);
        assert_eq!(failures(json!({"a": 1}), json!({"a": 3}), &permitted).len(), 2);
    }
}
