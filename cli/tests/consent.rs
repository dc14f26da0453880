//! Confirmation without a terminal. No daemon runs, so a command that goes ahead fails with "no socket".

use std::{
    fs::File,
    io::{self, Read, Seek, Write},
    os::{fd::OwnedFd, unix::net::UnixStream},
    process::{Command, Stdio},
};

/// Commands that release `ff069e2` ran without `--yes`.
const UNCONFIRMED: [&str; 7] = [
    "delete-mount /x.mp3",
    "reset-password /x.mp3",
    "user delete anna",
    "user reset-password anna",
    "node remove host3",
    "node leave",
    "cluster secure",
];

#[derive(Debug, PartialEq)]
enum Outcome {
    Proceeded,
    Declined,
    NeedsYes,
}

fn run(command: &str, input: impl Into<Stdio>) -> Outcome {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let output = Command::new(env!("CARGO_BIN_EXE_radioctl"))
        .args(command.split(' '))
        .arg("--socket")
        .arg(folder.path().join("admin.sock"))
        .env_clear()
        .stdin(input)
        .output()
        .expect("radioctl runs");
    let text = String::from_utf8_lossy(&output.stderr);
    match output.status.code() {
        Some(1) if text.contains("no socket") => Outcome::Proceeded,
        Some(1) if text.contains("not confirmed") => Outcome::Declined,
        Some(2) if text.contains("--yes") => Outcome::NeedsYes,
        _ => panic!("{command}: {} {text}", output.status),
    }
}

/// Returns a pipe, a socket and a file, each containing `text` followed by EOF.
fn inputs(text: &str) -> [File; 3] {
    let (pipe, mut pipe_writer) = io::pipe().expect("a pipe");
    let (socket, mut socket_writer) = UnixStream::pair().expect("a socket pair");
    let mut file = tempfile::tempfile().expect("a file");
    for writer in [&mut pipe_writer as &mut dyn Write, &mut socket_writer, &mut file] {
        writer.write_all(text.as_bytes()).expect("the text fits the buffer");
    }
    file.rewind().expect("a file can seek");
    [OwnedFd::from(pipe).into(), OwnedFd::from(socket).into(), file]
}

#[test]
fn commands_of_the_first_release_go_ahead_unless_the_answer_is_no() {
    for command in UNCONFIRMED {
        assert_eq!(run(command, Stdio::null()), Outcome::Proceeded, "{command}");
        for text in ["", "\n", "y\n", "n\n", "No"] {
            let expected = if text.starts_with(['n', 'N']) { Outcome::Declined } else { Outcome::Proceeded };
            for input in inputs(text) {
                assert_eq!(run(command, input), expected, "{command} with {text:?}");
            }
        }
    }
}

#[test]
fn closed_input_is_no_answer() {
    let script = r#""$0" delete-mount /x.mp3 --socket /nonexistent/admin.sock <&-"#;
    let output = Command::new("sh").args(["-c", script, env!("CARGO_BIN_EXE_radioctl")]).output().unwrap();
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(text.starts_with("radioctl: no socket"), "the command should run without a prompt: {text}");
}

#[test]
fn input_that_stays_open_and_empty_is_no_answer() {
    let (pipe, _writer) = io::pipe().unwrap();
    assert_eq!(run(UNCONFIRMED[0], pipe), Outcome::Proceeded);
    let (socket, _writer) = UnixStream::pair().unwrap();
    assert_eq!(run(UNCONFIRMED[0], OwnedFd::from(socket)), Outcome::Proceeded);
}

#[test]
fn only_an_answer_is_taken_from_the_input_of_a_script() {
    for mut input in inputs("y\nn\n/next.mp3\nn\n") {
        for expected in [Outcome::Proceeded, Outcome::Declined, Outcome::Proceeded, Outcome::Proceeded] {
            assert_eq!(run(UNCONFIRMED[0], input.try_clone().unwrap()), expected);
        }
        let mut rest = String::new();
        input.read_to_string(&mut rest).unwrap();
        assert_eq!(rest, "/next.mp3\nn\n");
    }
}

#[test]
fn later_commands_need_an_explicit_yes() {
    for command in ["dj delete /x.mp3 anna", "source kick /x.mp3", "delete-file night.flac"] {
        for (text, expected) in [("", Outcome::NeedsYes), ("n\n", Outcome::Declined), ("y\n", Outcome::Proceeded)] {
            let [pipe, ..] = inputs(text);
            assert_eq!(run(command, pipe), expected, "{command} with {text:?}");
        }
    }
}
