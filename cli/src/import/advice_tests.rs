//! Checks the import's advice against the product: its commands, options, settings and routes.

use std::{collections::BTreeSet, fs, path::Path};

use autoradio_icy::route::table::{PathPattern, ROUTES};
use autoradio_machine::Setting;
use clap::{CommandFactory, error::ErrorKind};

use super::plan::Plan;
use crate::args::Args;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn plan(inner: &str) -> Plan {
    Plan::read(format!("<icecast>{inner}</icecast>").as_bytes(), Path::new("/nonexistent"), &[], &[]).unwrap()
}

/// The clauses of every message in the import's source code, so that a new message is checked too.
fn clauses() -> Vec<String> {
    let mut clauses = Vec::new();
    let folder = glob::Pattern::escape(root().to_str().unwrap());
    for entry in glob::glob(&format!("{folder}/src/import/**/*.rs")).unwrap() {
        let path = entry.unwrap();
        let source = fs::read_to_string(&path).unwrap();
        // These files quote the punctuation of XML or HTML, or only lay out the report.
        let skipped = ["tests.rs", "document.rs", "parser.rs", "text.rs", "render.rs"];
        if skipped.iter().any(|it| path.to_str().unwrap().ends_with(it)) {
            continue;
        }
        let lines = source.lines().take_while(|line| *line != "mod tests {").map(str::trim);
        let code: String =
            lines.filter(|line| !line.starts_with("//")).map(|line| line.trim_end_matches('\\')).collect();
        let code = code.replace("\\\"", "'");
        let texts = code.split('"').skip(1).step_by(2).filter(|text| text.contains(' '));
        let sentences = texts.flat_map(|text| text.split(". "));
        clauses.extend(sentences.flat_map(|text| text.split([';', ',', '(', ')'])).map(str::to_owned));
    }
    clauses
}

fn words(clause: &str) -> impl Iterator<Item = &str> {
    clause.split_whitespace().map(|word| word.trim_end_matches(['.', ':']))
}

/// Parses a recommended command. It may omit required arguments, as in "see radioctl hook add".
fn check_command(text: &str) -> Result<(), String> {
    let value = |word| match word {
        "MOUNT" | "PATH" | "{}" => "/a.mp3",
        "TIME" if text.contains("--record") => "30d",
        "TIME" => "2s",
        "URL" => "http://a.test/",
        "N" => "1",
        other => other,
    };
    let line: Vec<_> = words(text).take_while(|word| !["and", "or"].contains(word)).map(value).collect();
    if let ["cluster", "set", name, ..] = line[..] {
        Setting::ALL.iter().find(|it| it.name() == name).ok_or(format!("there is no setting {name}"))?;
    }
    match Args::command().try_get_matches_from(["radioctl"].iter().chain(&line)) {
        Err(error) if error.kind() != ErrorKind::MissingRequiredArgument => Err(error.to_string()),
        _ => Ok(()),
    }
}

#[test]
fn recommended_commands_parse() {
    let clauses = clauses();
    let commands: Vec<_> = clauses.iter().flat_map(|clause| clause.split("radioctl ").skip(1)).collect();
    assert!(commands.len() > 30, "{commands:?}");
    for command in commands {
        assert_eq!(check_command(command), Ok(()), "radioctl {command}");
    }
    for wrong in ["hook", "hook put", "edit-mount MOUNT --dump-file x", "edit-mount MOUNT --clear x", "cluster set x"] {
        assert!(check_command(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn recommended_options_and_paths_exist() {
    // The daemon's own tests keep this page current.
    let daemon = fs::read_to_string(root().join("../docs/reference/daemon.md")).unwrap();
    let (radioctl, clauses) = (Args::command(), clauses());
    let import = radioctl.find_subcommand("import").unwrap();
    let outside_commands = clauses.iter().filter_map(|clause| clause.split("radioctl ").next()).flat_map(words);
    let mut checked = BTreeSet::new();
    for word in outside_commands {
        let exists = match word.strip_prefix("--") {
            Some(option) => {
                daemon.contains(&format!("| `{word}` |"))
                    || import.get_arguments().any(|it| it.get_long() == Some(option))
            }
            None if word.starts_with('/') => {
                ROUTES.iter().any(|route| matches!(route.path, PathPattern::Exact(path) if path == word))
            }
            None => continue,
        };
        assert!(exists, "{word}");
        checked.insert(word);
    }
    assert!(checked.is_superset(&["--trusted-proxies", "--mount", "/api/nowplaying"].into()), "{checked:?}");
}

#[test]
fn settings_with_an_equivalent_name_it() {
    let in_mount = |inner: &str| format!("<mount><mount-name>/a</mount-name>{inner}</mount>");
    let on_leave = "<authentication type='url'><option name='listener_remove' value='http://a.test'/></authentication>";
    for (inner, expected) in [
        ("<paths><x-forwarded-for>192.0.2.7</x-forwarded-for></paths>".into(), "--trusted-proxies"),
        ("<listen-socket><trusted-proxy>#a</trusted-proxy></listen-socket>".into(), "--trusted-proxies"),
        ("<listen-socket type='virtual'><port>443</port></listen-socket>".into(), "--trusted-proxies"),
        ("<limits><max-listeners>9</max-listeners></limits>".into(), "--max-clients"),
        ("<limits><max-bandwidth>9M</max-bandwidth></limits>".into(), "--bwlimit"),
        ("<logging><loglevel>3</loglevel></logging>".into(), "--log-level"),
        ("<paths><ssl-certificate>a</ssl-certificate></paths>".into(), "--https-cert-file"),
        ("<paths><deny-agents>a</deny-agents></paths>".into(), "--user-agent"),
        ("<paths><alias source='/b' dest='/a'/></paths>".into(), "alias add"),
        ("<mount><no-yp>1</no-yp></mount>".into(), "no imported mount uses"),
        (in_mount("<dump-file>a</dump-file>"), "--record"),
        (in_mount(on_leave), "--auth-remove-url"),
    ] {
        let notes = plan(&inner).dropped.concat();
        assert!(notes.contains(expected) && !notes.contains("no equivalent"), "{inner}: {notes}");
    }
    assert!(plan(&in_mount("<invented/>")).dropped.concat().contains("no equivalent"));
}

#[test]
fn alias_leads_only_to_what_the_nodes_serve() {
    let change = |source: &str, destination: &str| {
        let plan = plan(&format!("<paths><alias source='{source}' dest='{destination}'/></paths>"));
        plan.aliases[0].required_change(&["/a.mp3"].into())
    };
    assert!(change("/old radio", "/a.mp3").ends_with("radioctl alias add '/old radio' /a.mp3"));
    assert!(change("/", "/a.mp3").ends_with("must use /a.mp3 instead."));
    for served in ["/a.mp3.m3u", "/a.mp3.m3u8", "/", "/status.xsl", "/status-json.xsl?mount=/a.mp3", "/7.html"] {
        assert!(change("/old", served).ends_with(&format!("must use {served} instead.")), "{served}");
    }
    for missing in ["/index.html", "/b.mp3", "/b.mp3.pls", "/a.mp3.vclt", "/own.xsl", "/robots.txt", "/static/a.css"] {
        assert!(change("/old", missing).contains("stop working"), "{missing}");
    }
    assert!(change("/", "/index.html").contains("get what the nodes serve"));
}
