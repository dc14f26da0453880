//! The public names of the latest release: commands, flags, variables, routes, JSON fields, metrics and exit codes.
//!
//! The fixture has one line per probe: `PROBE => FACT FACT…`. The check repeats each probe, in order, and expects at least
//! the same facts. `docs/testing.md` describes the kinds of probe.

use std::{collections::BTreeSet, io::Read, path::Path};

use serde_json::Value;

use super::{http, input, lines, shell, write};
use crate::{Cluster, Credentials, Encoding, Host, Recording, TIMEOUT, Tone, wait_until};

const FILE: &str = "interface.txt";
const HEADER: &str =
    "# The interface of the latest release. scripts/record-release writes it, and docs/testing.md explains it.\n";
const SEPARATOR: &str = " => ";
const COMMAND_HEADINGS: [&str; 7] = ["Commands", "Streams", "Programme", "Listeners", "Records", "Cluster", "People"];

type Facts = BTreeSet<String>;

/// One node with a source and a listener on `/live.mp3`.
struct Station {
    login: Credentials,
    _clients: (Tone, Recording),
    cluster: Cluster,
}

/// Each probe of the fixture with its facts. A probe that was added after the latest release has none yet.
fn recorded() -> Vec<(String, String)> {
    let split = |line: String| {
        let (probe, facts) = line.rsplit_once(SEPARATOR).unwrap_or((&line, ""));
        (probe.to_owned(), facts.to_owned())
    };
    lines(&input(FILE)).into_iter().map(split).collect()
}

/// Rewrites the fixture with a release's binaries. Commands, flags and variables are discovered, and the other probes stay.
pub fn record(binaries: &Path) {
    let station = Station::start(Some(binaries));
    let mut probes = Vec::new();
    ["radioctl", "autoradio-node"].into_iter().for_each(|program| station.find_commands(program, &mut probes));
    let flags = station.observe("help autoradio-node run");
    for flag in flags.iter().filter_map(|flag| flag.strip_prefix("--")).filter(|flag| !flag.contains('=')) {
        let name = flag.replace('-', "_").to_uppercase();
        probes.extend(["AUTORADIO", "ETCD"].map(|prefix| format!("variable {prefix}_{name} --{flag}")));
    }
    let is_discovered = |probe: &String| probe.starts_with("help ") || probe.starts_with("variable ");
    probes.extend(recorded().into_iter().map(|(probe, _)| probe).filter(|probe| !is_discovered(probe)));
    let mut text = HEADER.to_owned();
    let mut global = station.observe("help radioctl");
    global.retain(|fact| fact.starts_with('-') || fact.starts_with("env="));
    for probe in probes {
        let mut facts = Vec::from_iter(station.observe(&probe));
        // Global options are recorded once, whether or not the help of each command repeats them.
        facts.retain(|fact| !probe.starts_with("help radioctl ") || !global.contains(fact));
        if !facts.is_empty() {
            text += &format!("{probe}{SEPARATOR}{}\n", facts.join(" "));
        }
    }
    write(&input(FILE), text.as_bytes());
}

/// Repeats the probes with the current build.
pub fn check() {
    let (station, recorded) = (Station::start(None), recorded());
    assert!(!recorded.is_empty(), "something was recorded");
    let lost = |(probe, facts): &(String, String)| {
        let current = station.observe(probe);
        let lost: Vec<_> = facts.split_whitespace().filter(|fact| !holds(&current, fact)).collect();
        (!lost.is_empty()).then(|| format!("{probe}: lost {lost:?}, found {current:?}"))
    };
    let lost: Vec<_> = recorded.iter().filter_map(lost).collect();
    assert!(lost.is_empty(), "these names of the latest release no longer work:\n{}", lost.join("\n"));
}

impl Station {
    fn start(binaries: Option<&Path>) -> Self {
        let mut cluster = super::single_host(binaries);
        cluster.init();
        super::wait_healthy(&cluster, 1);
        let login = cluster.create_mount(1, "/live.mp3");
        let source = Tone::start(&cluster.testbed, Encoding::Mp3, &login, Host::Node(1), 400);
        wait_until("the mount is on air", TIMEOUT, || cluster.origin(1, &login.mount));
        let listener = Recording::start(&cluster.testbed, "live.mp3", Host::Node(1), &login.mount);
        // Set a title before the probes run. A title appears in the status only with the next load report, so a probe
        // would not see a title that it had just set.
        let set_title = format!("GET /admin/metadata?mode=updinfo&mount={}&song=First", login.mount);
        let authorization = http::basic_auth(&login.username, &login.password);
        let response = http::request(http::HTTP_PORT, &set_title, &[&authorization], "").expect("the node answers");
        assert_eq!(response.status, 200, "the title is accepted");
        wait_until("the listener, the bit rate and the title are reported", TIMEOUT, || {
            let status = cluster.status(1);
            let mount = &status["mounts"][0];
            let has_bitrate = mount["bitrate_bits_per_s"].as_u64() > Some(0);
            (mount["listeners"] == 1 && has_bitrate && mount["title"] == "First").then_some(())
        });
        Self { login, _clients: (source, listener), cluster }
    }

    fn find_commands(&self, command: &str, probes: &mut Vec<String>) {
        probes.push(format!("help {command}"));
        for fact in self.observe(&format!("help {command}")) {
            if !fact.starts_with('-') && !fact.contains('=') && fact != "help" {
                self.find_commands(&format!("{command} {fact}"), probes);
            }
        }
    }

    fn observe(&self, probe: &str) -> Facts {
        let (kind, rest) = probe.split_once(' ').expect("a probe has a kind");
        match kind {
            "help" => help_facts(&shell(&self.cluster, 1, &format!("{rest} --help")).1),
            "variable" => self.variable_facts(rest),
            "run" => self.command_facts(rest),
            "front" => self.route_facts(http::HTTP_PORT, rest),
            "client" => self.route_facts(http::CLIENT_PORT, rest),
            _ => panic!("unknown kind of probe: {probe}"),
        }
    }

    /// Probes whether the daemon reads an environment variable. The probe sets the variable to an invalid value, and
    /// expects an error that names the matching flag. It also passes an invalid option that the daemon checks last, so
    /// that the daemon does not start even if it accepts the variable.
    fn variable_facts(&self, probe: &str) -> Facts {
        let (variable, flag) = probe.split_once(' ').expect("a variable and a flag");
        let guard =
            if flag == "--auto-compaction-mode" { "--auto-compaction-retention" } else { "--auto-compaction-mode" };
        let (_, _, error) = shell(
            &self.cluster,
            1,
            &format!(
                "AUTORADIO_PUBLIC_IP=10.77.0.1 {variable}='?' autoradio-node run --data-dir=unused {guard}=invalid"
            ),
        );
        error.contains(&format!("{flag} ")).then(|| "read".to_owned()).into_iter().collect()
    }

    fn command_facts(&self, command: &str) -> Facts {
        let (code, out, err) = shell(&self.cluster, 1, command);
        let mut facts = Facts::from([format!("exit={code}")]);
        for (stream, text) in [("", out), ("stderr", err)] {
            if let Ok(value) = serde_json::from_str::<Value>(&text) {
                json_facts(&value, stream, &mut facts);
            }
        }
        facts
    }

    fn route_facts(&self, address: &str, request: &str) -> Facts {
        let (line, body) = request.find(" {").map_or((request, ""), |at| (&request[..at], &request[at + 1..]));
        let login = http::basic_auth(&self.login.username, &self.login.password);
        let headers: &[&str] = match address {
            http::HTTP_PORT if line.contains(&self.login.mount) => &[&login, "Icy-MetaData: 1"],
            http::HTTP_PORT => &[&login],
            _ => &["Content-Type: application/json"],
        };
        let response = http::request(address, line, headers, body).unwrap_or_else(|error| panic!("{request}: {error}"));
        let mut facts = Facts::from([format!("status={}", response.status), format!("type={}", response.media_type())]);
        let is_public = |name: &&String| ["icy-", "ice-", "access-control-"].iter().any(|it| name.starts_with(it));
        facts.extend(response.headers.keys().filter(is_public).map(|name| format!("header={name}")));
        let text = || {
            let mut text = String::new();
            (&response.stream).read_to_string(&mut text).unwrap_or_else(|error| panic!("{request}: {error}"));
            text
        };
        if response.media_type().ends_with("json") {
            // Read only the first JSON value, because the response of a streaming route never ends.
            let first = serde_json::Deserializer::from_reader(&response.stream).into_iter::<Value>().next();
            first.into_iter().flatten().for_each(|value| json_facts(&value, "", &mut facts));
        } else if response.media_type().ends_with("xml") {
            let text = text();
            let names = text.split("</").skip(1).filter_map(|tag| tag.split('>').next());
            facts.extend(names.map(|name| format!("<{name}>")));
        } else if line.ends_with("/metrics") {
            facts.extend(text().lines().filter_map(metric_fact));
        }
        facts
    }
}

/// Whether a recorded fact still holds. A JSON field that was null has no recorded type, so any type matches.
fn holds(current: &Facts, fact: &str) -> bool {
    // A test build does not know its commit, and reports null.
    let is_unknown_commit = fact.ends_with(".commit:string") && current.contains(fact.trim_end_matches(":string"));
    let has_gained_type = |other: &String| other.strip_prefix(fact).is_some_and(|it| it.starts_with(':'));
    current.contains(fact) || is_unknown_commit || current.iter().any(has_gained_type)
}

/// Subcommands, flags and variables in a help text.
fn help_facts(help: &str) -> Facts {
    let (mut facts, mut in_commands) = (Facts::new(), false);
    for line in help.lines() {
        let (indent, words) =
            (line.len() - line.trim_start().len(), line.split([' ', ',', '[']).filter(|it| !it.is_empty()));
        if indent == 0 && !line.is_empty() {
            in_commands = COMMAND_HEADINGS.contains(&line.trim_end_matches(':'));
        } else if indent == 2 && line.starts_with("  -") || indent == 6 && line.trim_start().starts_with("--") {
            facts.extend(words.take_while(|word| word.starts_with('-')).map(str::to_owned));
        } else if indent == 2 && in_commands {
            let names = line.trim_start().split("  ").next().unwrap_or_default();
            facts.extend(names.split(", ").map(str::to_owned));
        }
    }
    let variables = help.split("[env:").skip(1).filter_map(|rest| rest.trim_start().split([']', '=']).next());
    facts.extend(variables.map(|name| format!("env={name}")));
    facts
}

/// The path of each field, and its type unless it is null.
fn json_facts(value: &Value, path: &str, facts: &mut Facts) {
    let kind = match value {
        Value::Object(fields) => {
            fields.iter().for_each(|(name, value)| json_facts(value, &format!("{path}.{name}"), facts));
            ":object"
        }
        Value::Array(items) => {
            items.iter().for_each(|item| json_facts(item, &format!("{path}[]"), facts));
            ":array"
        }
        Value::String(_) => ":string",
        Value::Number(_) => ":number",
        Value::Bool(_) => ":bool",
        Value::Null => "",
    };
    facts.insert(format!("{path}{kind}"));
}

/// A metric's name with its type, or with the names of its labels.
fn metric_fact(line: &str) -> Option<String> {
    if line.starts_with('#') {
        return line.strip_prefix("# TYPE ").map(|typed| typed.replace(' ', ":"));
    }
    let name = line.split(['{', ' ']).next()?;
    let labels = line.split(['{', ',']).skip(1).filter_map(|label| Some(label.split_once('=')?.0));
    Some(format!("{name}{{{}}}", labels.collect::<Vec<_>>().join(",")))
}
