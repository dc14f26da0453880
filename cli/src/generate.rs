//! `radioctl generate DIR`, for who packages it: manual pages and completions. It is in neither, so it is read before the other commands.

use std::{io, path::PathBuf};

use clap_complete::Shell;

use crate::help;

/// The folder, where the command line asks for this.
pub(crate) fn asked() -> Option<PathBuf> {
    let [_, verb, dir] = &std::env::args_os().collect::<Vec<_>>()[..] else { return None };
    (verb == "generate").then(|| dir.into())
}

/// Writes them into it.
pub(crate) fn write(dir: PathBuf) -> io::Result<()> {
    std::fs::create_dir_all(&dir)?;
    for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
        clap_complete::generate_to(shell, &mut help::command(), "radioctl", &dir)?;
    }
    clap_mangen::generate_to(help::command(), dir)
}
