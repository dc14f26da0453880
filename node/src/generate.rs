//! Generates package files from the command-line definition: manual pages, completions and `autoradio.toml`.

use std::{fs, io, path::Path};

use clap::CommandFactory;
use clap_complete::Shell;

use crate::config::{args::Cli, toml_file};

/// Writes all generated files into `dir`.
pub(crate) fn write(dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
        clap_complete::generate_to(shell, &mut Cli::command(), "autoradio-node", dir)?;
    }
    clap_mangen::generate_to(Cli::command(), dir)?;
    fs::write(dir.join("autoradio.toml"), toml_file::template())
}
