//! Runs the README's demo and the getting-started commands exactly as they are printed.

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
    process::{Command, Output},
    time::Duration,
};

use autoradio_system::{Host, Job, Testbed, program, raise_priority, wait_until};

/// The timeout of each wait. It is long enough for a cluster to form and play on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(90);

/// The demo starts each screen with this sequence.
const CURSOR_HOME: &str = "\x1b[1;1H";

/// The code blocks of the pages on building and getting started, and of the README.
fn blocks() -> Vec<String> {
    let read = |page| fs::read_to_string(root().join(page)).expect("the page exists");
    let text = read("docs/building.md") + &read("docs/getting-started.md") + &read("README.md");
    text.split("```")
        .skip(1)
        .step_by(2)
        .map(|block| block.trim_start_matches('\n').trim_start_matches("you$ ").to_owned())
        .collect()
}

/// The first code block that contains `word`.
fn block(word: &str) -> String {
    let found: Vec<_> = blocks().into_iter().filter(|block| block.contains(word)).collect();
    found.first().cloned().unwrap_or_else(|| panic!("no code block contains {word:?}"))
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).expect("the crate is three below the root").to_owned()
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Fresh machines with only the two programs. Each has its own host name, `/etc/default`, `/run` and `/var/lib`.
struct Machines {
    testbed: Testbed,
    daemons: Vec<Job>,
}

impl Machines {
    /// The command that runs `line` in a shell on host `n`, prefixed by `before`.
    fn words(&self, n: usize, before: &str, line: &str) -> Vec<String> {
        let own = self.testbed.folder(&format!("host{n}")).display().to_string();
        let programs = program("autoradio-node").parent().expect("it is in a folder").display().to_string();
        let script = format!(
            "mkdir -p {own}/default {own}/run {own}/lib && mount --bind {own}/default /etc/default && \
             mount --bind {own}/run /run && mount --bind {own}/lib /var/lib && hostname host{n} && \
             export PATH={programs}:$PATH && {before}{line}"
        );
        ["unshare", "--uts", "bash", "-c", &script].map(str::to_owned).to_vec()
    }

    /// Runs a command to completion, and returns its output.
    fn run_line(&self, n: usize, line: &str) -> String {
        let words = self.words(n, "", line);
        let output = self.testbed.exec(Host::Node(n), &words.iter().map(String::as_str).collect::<Vec<_>>());
        assert!(output.status.success(), "host{n}# {line}\n{}", text(&output));
        text(&output)
    }

    /// Starts a daemon with `answer` on its standard input, and waits until it prints `expected`.
    fn start_daemon(&mut self, n: usize, line: &str, answer: &str, expected: &str) {
        let before = if answer.is_empty() { String::new() } else { format!("echo {answer} | ") };
        let (words, log) = (self.words(n, &before, line), format!("host{n}.log"));
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        self.daemons.push(self.testbed.spawn(Host::Node(n), &log, &words));
        wait_until(&format!("{expected:?} on host{n}"), TIMEOUT, || {
            self.testbed.log(&log).contains(expected).then_some(())
        });
    }

    /// Repeats `radioctl status` until it succeeds.
    fn wait_healthy(&self, n: usize) -> String {
        let words = self.words(n, "", "radioctl status");
        let healthy = || {
            let output = self.testbed.exec(Host::Node(n), &words.iter().map(String::as_str).collect::<Vec<_>>());
            output.status.success().then(|| text(&output))
        };
        wait_until("the cluster is healthy", TIMEOUT, healthy).0
    }

    /// Runs the documented player until it has played a few seconds.
    fn listen(&self, round: usize) {
        let line = block("mpv http://host3/live.mp3");
        let home = self.testbed.folder(&format!("mpv{round}"));
        let heard = home.join("heard.wav");
        // Play into a file, because there is no audio device.
        fs::write(home.join("mpv.conf"), format!("ao=pcm\nao-pcm-file={}\n", heard.display()))
            .expect("a file is written");
        let script = format!("export MPV_HOME={}; while sleep 1; do {}; done", home.display(), line.trim());
        let _player = self.testbed.spawn(Host::Client, &format!("mpv{round}.log"), &["bash", "-c", &script]);
        // Wait for three seconds of 16-bit stereo audio.
        let size = || fs::metadata(&heard).map_or(0, |file| file.len());
        wait_until("the player hears it", TIMEOUT, || (size() > 3 * 4 * 44_100).then_some(()));
    }

    /// Waits until every node resolves the domain to all three nodes.
    fn look_up(&self) {
        for n in 1..=3 {
            let server = format!("@host{n}");
            wait_until(&format!("host{n} answers DNS with all nodes"), TIMEOUT, || {
                let line = ["dig", "+time=1", "+tries=1", "+short", &server, "radio.example.org", "A"];
                let answer = text(&self.testbed.exec(Host::Client, &line));
                (1..=3).all(|n| answer.lines().any(|line| line == Host::Node(n).ip())).then_some(())
            });
        }
    }
}

#[test]
#[ignore = "needs root, network namespaces, ffmpeg, mpv and dig"]
fn documented_commands_start_a_station_that_survives_a_full_reboot() {
    let mut machines = Machines { testbed: Testbed::up(3), daemons: Vec::new() };
    let mut token = String::new();
    for line in block("autoradio-node init").lines() {
        let Some((host, line)) = line.split_once("# ") else { continue };
        let n: usize = host.trim_start_matches("host").parse().expect("a host's name is before the prompt");
        match line.split_whitespace().nth(1) {
            Some("init") => machines.start_daemon(n, line, "", "created; this node: host1"),
            Some("token") => token = machines.run_line(n, line).lines().next().expect("a token").to_owned(),
            Some("join") => machines.start_daemon(n, line, &token, "joined in"),
            Some("status") => drop(machines.wait_healthy(n)),
            _ => panic!("nobody knows how that goes on: {line}"),
        }
    }

    let create = block("radioctl create-mount /live.mp3").trim().trim_start_matches("host1# ").to_owned();
    let made = machines.run_line(1, &create);
    let password = made.lines().find_map(|line| line.trim().strip_prefix("password")).expect("a password").trim();
    let studio = machines.testbed.folder("studio");
    let show = ["ffmpeg", "-loglevel", "error", "-f", "lavfi", "-i", "sine=440:duration=600", "show.flac"];
    let recorded = Command::new(show[0]).args(&show[1..]).current_dir(&studio).output().expect("ffmpeg runs");
    assert!(recorded.status.success(), "{}", text(&recorded));
    let encoder = block("while sleep 1").replace("PASSWORD", password);
    let encoder = format!("exec </dev/null; cd {}\n{encoder}", studio.display());
    let _encoder = machines.testbed.spawn(Host::Client, "encoder.log", &["bash", "-c", &encoder]);
    machines.listen(1);
    machines.look_up();

    // Simulate a power failure of all machines. Afterwards a plain `run` must be enough.
    (1..=3).for_each(|n| drop(machines.testbed.script(&["kill", &n.to_string()])));
    machines.daemons.clear();
    for n in 1..=3 {
        machines.start_daemon(n, "autoradio-node run", "", "accepting sources and listeners");
    }
    machines.look_up();
    machines.listen(2);
    let is_whole = || machines.wait_healthy(2).contains("3 of 3 nodes up, 1 of 1 mount on air").then_some(());
    wait_until("all nodes are up and the mount is on air", TIMEOUT, is_whole);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn the_demo_is_started_as_readme_has_it_and_ends_with_a_sum_in_words() {
    raise_priority();
    let testbed = Testbed::up(1);
    let line =
        block("scripts/demo").lines().next().expect("a line").split('#').next().expect("a command").trim().to_owned();
    assert_eq!(line, "scripts/demo");
    // Replace the toolchain by stubs, and point the script at the binaries that are already built.
    let folder = testbed.folder("compiler");
    let built = program("autoradio-node").parent().expect("it is in a folder").to_owned();
    std::os::unix::fs::symlink(built, folder.join("demo")).expect("a link is made");
    fake(&folder, "cargo", "exit 0");
    fake(&folder, "rustc", "echo rustc 1.999.0");
    let keys = folder.join("keys");
    assert!(Command::new("mkfifo").arg(&keys).status().expect("mkfifo runs").success());
    // Opened for reading too, so that this call does not wait for a reader.
    let mut keyboard = fs::File::options().read(true).write(true).open(&keys).expect("the pipe opens");
    let script = format!(
        "cd {}; export TERM=xterm CARGO_TARGET_DIR={1} PATH={1}:$PATH; script -qec {line} /dev/null <{2}",
        root().display(),
        folder.display(),
        keys.display()
    );
    let demo = testbed.spawn(Host::Node(1), "demo.log", &["bash", "-c", &script]);
    let mut press = |key: &str, is_done: &dyn Fn(&str) -> bool| {
        keyboard.write_all(key.as_bytes()).expect("the key is written");
        wait_until(&format!("the demo has reacted to {key:?}"), TIMEOUT, || {
            // The newest screen may be incomplete.
            testbed.log("demo.log").rsplit(CURSOR_HOME).nth(1).filter(|screen| is_done(screen)).map(drop)
        });
    };
    let has_survived = |screen: &str, kills: usize| screen.matches("no origin for").count() == kills;
    press("", &|screen| screen.contains("now playing"));
    press("d", &|screen| screen.contains(", drained"));
    press("k", &|screen| has_survived(screen, 1));
    press("r", &|screen| !screen.contains("dead (press r"));
    press("k", &|screen| has_survived(screen, 2));
    press("k", &|screen| screen.matches("dead (press r").count() == 2);
    press("d", &|screen| screen.contains("no majority"));
    keyboard.write_all(b"q").expect("the key is written");
    let (said, _) = wait_until("the demo ends", TIMEOUT, || {
        Some(testbed.log("demo.log")).filter(|said| said.trim_end().ends_with("was repeated."))
    });
    drop(demo);
    let sum = said.lines().rev().find(|line| line.contains(" nodes died")).unwrap_or_else(|| panic!("{said}"));
    println!("{sum}");
    // The line starts with escape sequences that restore the terminal.
    assert!(sum.contains("3 nodes died") && sum.contains("/demo.mp3") && sum.contains("/demo.opus"), "{sum}");
    let heard = sum.split("/demo.mp3 played ").nth(1).and_then(|part| part.split(' ').next()?.parse::<f64>().ok());
    assert!(heard.is_some_and(|heard| heard > 3.0), "{sum}");

    let first = testbed.spawn(Host::Node(1), "first.log", &["bash", "-c", &script]);
    // Wait until the first demo has all its ports. Two demos that start at the same time would each get only some of
    // them.
    wait_until("the first demo's last node is there", TIMEOUT, || {
        let asked = testbed.exec(Host::Node(1), &["curl", "-sf", "http://127.0.0.1:8720/healthz"]);
        asked.status.success().then_some(())
    });
    let port_is_taken = || {
        let again = testbed.exec(
            Host::Node(1),
            &[
                "bash",
                "-c",
                &format!(
                    "cd {}; CARGO_TARGET_DIR={1} PATH={1}:$PATH {line} --seconds 1",
                    root().display(),
                    folder.display()
                ),
            ],
        );
        (!again.status.success()).then(|| text(&again))
    };
    let (refused, _) = wait_until("a second demo says that there is one", TIMEOUT, port_is_taken);
    assert!(refused.contains("127.0.0.1:8700: another autoradio-node") && !refused.contains("panicked"), "{refused}");
    drop(first);
}

/// Regression test: Debian's old cargo failed after minutes with an error about a file format.
#[test]
fn old_compiler_is_reported_before_the_build() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fake(folder.path(), "rustc", "echo 'rustc 1.63.0 (4b91a6ea7 2022-08-08)'");
    fake(folder.path(), "cargo", "echo it was asked to build; exit 9");
    for script in ["scripts/demo", "scripts/test"] {
        let path = format!("{}:/usr/bin:/bin", folder.path().display());
        let ended = Command::new(root().join(script)).env("PATH", path).env("HOME", folder.path()).output();
        let said = text(&ended.expect("the script runs"));
        assert!(
            said.contains("1.63.0 is here") && said.contains("rustup") && said.lines().count() == 1,
            "{script}: {said}"
        );
    }
}

/// Creates a stub program that runs the shell code `does`.
fn fake(folder: &Path, name: &str, does: &str) {
    use std::os::unix::fs::PermissionsExt;
    let path = folder.join(name);
    fs::write(&path, format!("#!/bin/sh\n{does}\n")).expect("a file is written");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("it may be run");
}
