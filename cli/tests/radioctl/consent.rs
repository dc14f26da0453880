//! Confirmation without a terminal. No daemon runs, so a command that goes ahead fails with "no socket".

use std::{
    io::{self, PipeReader, Write},
    process::{Command, Stdio},
};

const DESTRUCTIVE: [&str; 9] = [
    "delete-mount /x.mp3",
    "reset-password /x.mp3",
    "user delete anna",
    "user reset-password anna",
    "node remove host3",
    "node leave",
    "dj delete /x.mp3 anna",
    "source kick /x.mp3",
    "delete-file night.flac",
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

fn pipe_with(text: &str) -> PipeReader {
    let (reader, mut writer) = io::pipe().expect("a pipe");
    writer.write_all(text.as_bytes()).expect("the text fits the buffer");
    reader
}

#[test]
fn destructive_commands_need_yes_in_scripts() {
    for command in DESTRUCTIVE {
        assert_eq!(run(command, Stdio::null()), Outcome::NeedsYes, "{command}");
        assert_eq!(run(&format!("{command} --yes"), Stdio::null()), Outcome::Proceeded, "{command}");
    }
}

#[test]
fn piped_answer_counts() {
    for command in DESTRUCTIVE {
        for (text, expected) in [("", Outcome::NeedsYes), ("n\n", Outcome::Declined), ("y\n", Outcome::Proceeded)] {
            assert_eq!(run(command, pipe_with(text)), expected, "{command} with {text:?}");
        }
    }
}
