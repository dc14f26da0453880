//! No argument, environment variable or file name makes `autoradio-node` or `radioctl` panic.
//!
//! Commands and options are read from `--help`, so new ones are covered too. Each test has its own network namespace,
//! because an odd value may be taken as an address.

use std::{
    ffi::{OsStr, OsString},
    fs::{self, File},
    os::unix::{
        ffi::OsStrExt,
        process::{CommandExt, ExitStatusExt},
    },
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use autoradio_launcher::{Process, wait_until};
use tempfile::{NamedTempFile, TempDir};

use crate::support::NODE;

const NOT_UTF_8: &[u8] = b"a\xff";
/// Invalid UTF-8, nothing, characters of several bytes at every offset, and the largest numbers, durations and times.
const VALUES: [&[u8]; 7] = [
    NOT_UTF_8,
    b"",
    "é€é:€/é€@€.é€é€é€".as_bytes(),
    b"4294967295",
    b"18446744073709551615",
    b"213503982334d",
    b"9999-12-30T22:00Z",
];
/// What a node prints once it runs.
const STARTED: &str = "accepting sources and listeners";
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a command may run that need not end by itself, such as `events`.
const COMMAND_TIME: Duration = Duration::from_millis(500);
const NODE_OPTIONS: [&str; 6] = [
    "--data-dir=data",
    "--admin-socket=admin",
    "--name=n",
    "--icecast=off",
    "--liquidsoap=off",
    "--public-ip=127.0.0.1",
];

fn values() -> impl Iterator<Item = &'static OsStr> {
    VALUES.into_iter().map(OsStr::from_bytes)
}

/// A running program. Dropping it kills the process.
struct Run {
    process: Process,
    output: NamedTempFile,
    description: String,
}

impl Run {
    fn start(command: &mut Command) -> Self {
        let output = NamedTempFile::new().expect("a file can be made");
        let stream = || File::options().append(true).open(&output).expect("the file exists");
        let process = Process::spawn(command.stdin(Stdio::null()).stdout(stream()).stderr(stream()));
        Self { process, output, description: format!("{command:?}") }
    }

    /// Waits until the program ends, has started a node, or has run for `time`. Returns its output.
    fn check(&mut self, time: Duration) -> String {
        let deadline = Instant::now() + time;
        loop {
            let status = self.process.status();
            let text = String::from_utf8_lossy(&fs::read(&self.output).expect("the file exists")).into_owned();
            let has_crashed = status.is_some_and(|it| it.signal().is_some() || it.code() == Some(101));
            assert!(!has_crashed && !text.contains("panicked"), "{}: {status:?}\n{text}", self.description);
            if status.is_some() || text.contains(STARTED) || Instant::now() > deadline {
                return text;
            }
            sleep(Duration::from_millis(2));
        }
    }
}

/// A working directory whose name is not UTF-8. Both programs run in it, under such a name too.
struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        let folder = tempfile::Builder::new().prefix(OsStr::from_bytes(NOT_UTF_8)).tempdir();
        Self(folder.expect("a temporary folder can be made"))
    }

    fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command.arg0(OsStr::from_bytes(NOT_UTF_8)).current_dir(&self.0).env_clear();
        command.envs([("AUTORADIO_ENVIRONMENT_FILES", "none"), ("AUTORADIO_CONFIG_FILE", "none.toml")]);
        command.envs([("AUTORADIO_ADMIN_SOCKET", "admin"), ("AUTORADIO_PASSWORD", "secret")]);
        command
    }

    /// The daemon with [`NODE_OPTIONS`], except for the option `omitted`.
    fn node(&self, words: &[&str], omitted: &str) -> Command {
        let mut command = self.command(NODE);
        command.args(words).args(NODE_OPTIONS.iter().filter(|it| it.split('=').next() != Some(omitted)));
        command
    }

    fn start_node(&self, subcommand: &str) -> Run {
        let mut node = Run::start(&mut self.node(&[subcommand], ""));
        let text = node.check(START_TIMEOUT);
        assert!(text.contains(STARTED), "{text}");
        node
    }

    fn radioctl(&self, line: &str) -> String {
        run(self.command(radioctl()).args(line.split_whitespace()), START_TIMEOUT)
    }
}

fn radioctl() -> PathBuf {
    Path::new(NODE).with_file_name("radioctl")
}

fn run(command: &mut Command, time: Duration) -> String {
    Run::start(command).check(time)
}

/// Whether the calling test runs in its own network namespace. If not, this function runs it again in one.
fn is_isolated() -> bool {
    const MARK: &str = "ODD_INPUT_ISOLATED";
    if std::env::var_os(MARK).is_some() {
        return true;
    }
    let isolated = || {
        let mut command = Command::new("unshare");
        command.args(["--net", "--map-root-user", "sh", "-c", r#"ip link set lo up && exec "$0" "$@""#]);
        command
    };
    if !radioctl().exists() || !isolated().arg("true").output().is_ok_and(|it| it.status.success()) {
        autoradio_skip::skip("needs unshare, ip, network namespaces and a build of radioctl");
        return false;
    }
    let (program, thread) = (std::env::current_exe().expect("the test has a path"), std::thread::current());
    let test = ["--exact", thread.name().expect("the thread has the test's name")];
    let output = isolated().arg(program).args(test).env(MARK, "1").output().expect("unshare runs");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains(" 1 passed"), "{text}");
    false
}

/// The subcommands that a help text lists.
fn subcommands(help: &str) -> Vec<&str> {
    let lines = help.lines().skip_while(|line| !["Commands:", "Streams:"].contains(line));
    let lines = lines.take_while(|line| !["", "Global options:"].contains(line));
    let names =
        lines.filter_map(|line| line.strip_prefix("  ")?.split("  ").next()).flat_map(|names| names.split(", "));
    names.filter(|name| !["", "help"].contains(name)).collect()
}

/// The options with a value that a help text lists.
fn options(help: &str) -> Vec<&str> {
    let takes_value = |line: &&str| line.trim_start().starts_with('-') && line.contains(['<', '[']);
    help.lines().filter(takes_value).filter_map(|line| line.split([' ', '[']).find(|it| it.starts_with("--"))).collect()
}

fn with_value(option: &str, value: &OsStr) -> OsString {
    OsString::from_iter([option.as_ref(), "=".as_ref(), value])
}

/// Valid arguments for a command's usage line, so that an odd value gets past the parser.
fn valid_arguments(help: &str, command: &str) -> Vec<OsString> {
    let usage = help.lines().find(|line| line.starts_with("Usage: ")).expect("there is a usage line");
    let (mut arguments, mut option) = (Vec::new(), None);
    // A choice of options looks like `<--from <TIME>|--until <TIME>>`.
    let is_optional =
        |word: &str| word == "[OPTIONS]" || word.contains('|') || word.starts_with("<--") || word.ends_with(">>");
    for word in usage.split(' ').filter(|word| word.starts_with(['-', '<', '[']) && !is_optional(word)) {
        if word.starts_with('-') {
            option = Some(word);
            continue;
        }
        let value = match (option, word.trim_matches(['<', '>', '[', ']', '.'])) {
            (Some("--codec"), _) => "mp3",
            (_, "NAME") if command.contains("mount") => "/a",
            (_, "MOUNT") => "/a",
            (_, "EVENT") => "title",
            (_, "KIND") => "soundexchange",
            (_, "ROLE") => "viewer",
            (_, "TYPE") => "TXT",
            (_, "IP" | "ADDRESS") => "192.0.2.1",
            (_, "URL") => "http://127.0.0.1:9/",
            (_, "TIME") => "1h",
            _ => "1",
        };
        arguments.push(option.take().map_or(value.into(), |option| with_value(option, value.as_ref())));
    }
    arguments
}

/// Runs a command of radioctl and its subcommands with each value in each place. Returns the number of runs.
fn walk(folder: &Folder, command: &str) -> usize {
    let help = folder.radioctl(&format!("{command} --help"));
    // The mount settings are walked only once.
    let settings = if command.contains("create-") { folder.radioctl("edit-mount --help") } else { String::new() };
    let (below, settings) = (subcommands(&help), options(&settings));
    let options: Vec<_> = options(&help).into_iter().filter(|option| !settings.contains(option)).collect();
    let valid = if below.is_empty() { valid_arguments(&help, command) } else { vec!["status".into()] };
    let mut lines = vec![vec![OsStr::from_bytes(NOT_UTF_8).to_owned()]];
    for value in values() {
        for at in (0..valid.len()).filter(|at| !valid[*at].as_bytes().starts_with(b"-")) {
            lines.push([&valid[..at], &[value.to_owned()], &valid[at + 1..]].concat());
        }
        for option in &options {
            let others = valid.iter().filter(|word| !word.as_bytes().starts_with(option.as_bytes()));
            lines.push(others.cloned().chain([with_value(option, value)]).collect());
        }
    }
    for line in &lines {
        run(folder.command(radioctl()).args(command.split_whitespace()).args(line), COMMAND_TIME);
    }
    lines.len() + below.iter().map(|name| walk(folder, &format!("{command} {name}"))).sum::<usize>()
}

#[test]
fn no_argument_makes_radioctl_or_its_node_panic() {
    if !is_isolated() {
        return;
    }
    let folder = Folder::new();
    let mut node = folder.start_node("init");
    assert!(folder.radioctl("create-mount /a --record 1h").contains("is ready"));
    let runs = walk(&folder, "");
    assert!(runs > 1_000, "{runs}");
    assert!(folder.radioctl("status").contains("1 of 1 node"));
    node.check(Duration::ZERO);
}

#[test]
fn no_argument_makes_the_daemon_panic() {
    if !is_isolated() {
        return;
    }
    let help = |command| run(Folder::new().command(NODE).args([command, "--help"]), START_TIMEOUT);
    let init = help("init");
    assert!(options(&init).len() > 50, "{init}");
    for value in values() {
        for option in options(&init) {
            run(Folder::new().node(&["init"], option).arg(with_value(option, value)), START_TIMEOUT);
        }
        run(Folder::new().node(&["join"], "").arg(value), COMMAND_TIME);
        run(Folder::new().node(&["join", "127.0.0.1:9"], "").arg(with_value("--token-file", value)), COMMAND_TIME);
        for words in [&[][..], &["run"], &["version"], &["generate"]] {
            run(Folder::new().command(NODE).args(words).arg(value), START_TIMEOUT);
        }
    }
    let text = run(Folder::new().node(&["init"], "--data-dir").arg("--data-dir").args(values().take(1)), START_TIMEOUT);
    assert!(text.contains("argument 8 is not valid UTF-8"), "{text}");
}

#[test]
fn init_of_a_running_daemon_and_the_demo_survive_odd_arguments() {
    if !is_isolated() {
        return;
    }
    let folder = Folder::new();
    let waiting = Run::start(&mut folder.node(&["run"], ""));
    wait_until("the daemon waits for init", START_TIMEOUT, || folder.0.path().join("admin").exists().then_some(()));
    let text = run(folder.node(&["init", "--bwlimit=1"], "").arg("--access-log").args(values().take(1)), START_TIMEOUT);
    assert!(text.contains("already running and ignores"), "{text}");
    drop(waiting);
    let mut demo =
        Run::start(folder.command(NODE).args(["demo", "--seconds", &u64::MAX.to_string()]).env("TMPDIR", "."));
    wait_until("the demo plays", START_TIMEOUT, || {
        (demo.check(COMMAND_TIME).matches("/demo.mp3").count() > 1).then_some(())
    });
}

#[test]
fn no_variable_makes_a_program_panic() {
    /// The variables that are set together. A program stops at the first one that it rejects.
    const GROUPS: [&str; 9] = [
        "PATH HOME TMPDIR TZ TZDIR LANG TERM COLUMNS LINES NO_COLOR RUST_LOG RUST_BACKTRACE SSL_CERT_FILE SSL_CERT_DIR \
         HTTP_PROXY NOTIFY_SOCKET WATCHDOG_USEC WATCHDOG_PID CREDENTIALS_DIRECTORY STATE_DIRECTORY JOURNAL_STREAM",
        "RUST_MIN_STACK",
        "TOKIO_WORKER_THREADS",
        "LISTEN_PID LISTEN_FDS LISTEN_FDNAMES",
        "AUTORADIO_CONFIG_FILE AUTORADIO_ENVIRONMENT_FILES AUTORADIO_SOCKET_UNIT",
        "AUTORADIO_ADMIN_SOCKET ETCD_ELECTION_TIMEOUT ETCD_HEARTBEAT_INTERVAL",
        "AUTORADIO_SERVER AUTORADIO_TO DOMAIN",
        "AUTORADIO_USER AUTORADIO_PASSWORD AUTORADIO_HOLD",
        "AUTORADIO_CACERT AUTORADIO_CERT AUTORADIO_KEY AUTORADIO_BWLIMIT",
    ];
    if !is_isolated() {
        return;
    }
    for (group, value) in GROUPS.iter().flat_map(|group| values().chain(["0".as_ref()]).map(move |it| (group, it))) {
        let odd_name = OsString::from_iter(["AUTORADIO_".as_ref(), value]);
        let variables = || group.split(' ').map(OsStr::new).chain([&*odd_name]).map(|name| (name, value));
        let folder = Folder::new();
        let mut node = Run::start(folder.node(&["init"], "").envs(variables()));
        node.check(START_TIMEOUT);
        for line in ["status", "stats", "send /a", "--help"] {
            run(folder.command(radioctl()).args(line.split(' ')).envs(variables()), COMMAND_TIME);
        }
        node.check(Duration::ZERO);
    }
    let (folder, value) = (Folder::new(), OsStr::from_bytes(NOT_UTF_8));
    let text = run(folder.command(radioctl()).arg("status").env("AUTORADIO_SERVER", value), START_TIMEOUT);
    assert!(text.contains("AUTORADIO_SERVER is not valid UTF-8"), "{text}");
    let text = run(folder.node(&["init"], "").env("AUTORADIO_HOLD", value), START_TIMEOUT);
    assert!(text.contains("AUTORADIO_HOLD is ignored") && text.contains(STARTED), "{text}");
}

/// Adds files and folders with odd names to every folder below `folder`, except to that of sled's blobs.
fn litter(folder: &Path) {
    let entries: Vec<_> = fs::read_dir(folder).expect("it is a folder").map(|it| it.expect("it is readable")).collect();
    entries
        .iter()
        .map(fs::DirEntry::path)
        .filter(|path| path.is_dir() && !path.ends_with("blobs"))
        .for_each(|path| litter(&path));
    for value in values().filter(|value| !value.is_empty()) {
        let name = value.as_bytes().iter().copied().filter(|byte| *byte != b'/').collect::<Vec<_>>();
        let path = folder.join(OsStr::from_bytes(&name));
        fs::create_dir_all(path.join(OsStr::from_bytes(&name))).expect("a folder can be made");
        for extension in ["db", "snap", "mp3", "tmp"] {
            fs::write(path.with_extension(extension), "ID3").expect("a file can be made");
        }
    }
}

#[test]
fn no_file_name_makes_a_program_panic() {
    if !is_isolated() {
        return;
    }
    let folder = Folder::new();
    let node = folder.start_node("init");
    assert!(folder.radioctl("create-mount /a --record 1h").contains("is ready"));
    drop(node);
    for below in ["recordings/mounts/a/2026-12-01", "snapshots", "history"] {
        fs::create_dir_all(folder.0.path().join("data").join(below)).unwrap();
    }
    for prefix in ["data/raft/log/blobs/", "data/raft/log/snap."] {
        let stray = folder.0.path().join(OsStr::from_bytes(&[prefix.as_bytes(), NOT_UTF_8].concat()));
        fs::write(&stray, "").unwrap();
        let text = run(&mut folder.node(&["run"], ""), START_TIMEOUT);
        assert!(text.contains("does not belong to the log"), "{text}");
        fs::remove_file(stray).unwrap();
    }
    litter(folder.0.path());
    let mut node = folder.start_node("run");
    let (odd, with_intro) =
        (Path::new(OsStr::from_bytes(NOT_UTF_8)), "<mount-name>/b</mount-name><intro>i.mp3</intro>");
    let config = format!("<icecast><paths><webroot>.</webroot></paths><mount>{with_intro}</mount></icecast>");
    for (name, text) in [("icecast.xml", config.as_str()), ("i.mp3", "ID3")] {
        fs::write(folder.0.path().join(odd).join(name), text).unwrap();
    }
    let with_file =
        |line: &str, file: PathBuf| run(folder.command(radioctl()).args(line.split(' ')).arg(file), START_TIMEOUT);
    assert!(with_file("-o json import", odd.join("icecast.xml")).contains("file:i.mp3"));
    assert!(with_file("-o json put-file", odd.with_extension("mp3")).contains("\"bytes\""));
    for line in ["recording list /a", "stats", "doctor", "list-files"] {
        folder.radioctl(line);
    }
    assert!(folder.radioctl("status").contains("1 of 1 node"));
    node.check(Duration::ZERO);
}
