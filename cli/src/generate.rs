//! `radioctl generate DIR` writes the manual pages and shell completions for packaging. The command itself must not
//! appear in those files, so it is parsed before clap runs.

use std::{fs, io, path::PathBuf};

use clap_complete::Shell;

use crate::help;

/// The output directory, if the command line is `generate DIR`.
pub(crate) fn requested_dir() -> Option<PathBuf> {
    let [_, verb, dir] = &std::env::args_os().collect::<Vec<_>>()[..] else { return None };
    (verb == "generate" && !dir.as_encoded_bytes().starts_with(b"-")).then(|| dir.into())
}

/// Writes the manual pages and completions into `dir`.
pub(crate) fn write(dir: PathBuf) -> io::Result<()> {
    fs::create_dir_all(&dir)?;
    for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
        clap_complete::generate_to(shell, &mut help::command(), "radioctl", &dir)?;
    }
    clap_mangen::generate_to(help::command(), &dir)?;
    for entry in fs::read_dir(&dir)? {
        let entry = entry?;
        if entry.file_name().to_str().is_some_and(|name| name.starts_with("radioctl") && name.ends_with(".1")) {
            // clap_mangen joins alternative options into one word, and groff cannot break a word that exceeds a line.
            fs::write(entry.path(), fs::read_to_string(entry.path())?.replace(r"\fR|\fB", r"\fR | \fB"))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The columns of a page's text on a terminal of 80, at which lintian checks it.
    const LINE_CHARS_MAX: usize = 71;

    #[test]
    fn every_word_of_a_synopsis_fits_a_line() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path().into()).unwrap();
        let paths = fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().path());
        let pages: Vec<_> = paths.filter(|path| path.extension().is_some_and(|it| it == "1")).collect();
        assert!(pages.iter().any(|path| path.ends_with("radioctl-library-edit.1")));
        for path in pages {
            let page = fs::read_to_string(&path).unwrap();
            let synopsis = page.lines().skip_while(|line| *line != ".SH SYNOPSIS").nth(1).unwrap();
            let text = [r"\fB", r"\fI", r"\fR", r"\"].iter().fold(synopsis.to_owned(), |text, it| text.replace(it, ""));
            assert!(text.split(' ').all(|word| word.len() <= LINE_CHARS_MAX), "{path:?}: {text}");
        }
    }
}
