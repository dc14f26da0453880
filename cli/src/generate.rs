//! `radioctl generate DIR` writes the manual pages and shell completions for packaging. The command itself must not
//! appear in those files, so it is parsed before clap runs.

use std::{io, path::PathBuf};

use clap_complete::Shell;

use crate::help;

/// The output directory, if the command line is `generate DIR`.
pub(crate) fn requested_dir() -> Option<PathBuf> {
    let [_, verb, dir] = &std::env::args_os().collect::<Vec<_>>()[..] else { return None };
    (verb == "generate").then(|| dir.into())
}

/// Writes the manual pages and completions into `dir`.
pub(crate) fn write(dir: PathBuf) -> io::Result<()> {
    std::fs::create_dir_all(&dir)?;
    for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
        clap_complete::generate_to(shell, &mut help::command(), "radioctl", &dir)?;
    }
    clap_mangen::generate_to(help::command(), dir)
}
