//! Parses the command line, and suggests the right command for an unknown one.

use std::ffi::OsString;

use clap::{
    Parser,
    error::{ContextKind, ContextValue, ErrorKind},
};

use crate::{args::Args, help};

/// Hints for unknown commands whose job is done some other way.
const HINTS: [(&[&str], &str); 14] = [
    (&["mount", "mounts"], "see radioctl create-mount, list-mounts, show-mount, edit-mount and delete-mount"),
    (&["file", "files"], "see radioctl put-file, list-files and delete-file"),
    (&["listeners", "clients"], "see radioctl listener connected MOUNT"),
    (&["webhook", "webhooks"], "see radioctl hook"),
    (&["init", "join"], "to create a cluster, run autoradio-node init; to join one, run autoradio-node join HOST"),
    (&["start", "stop", "restart"], "use systemctl to start, stop or restart autoradio-node"),
    (&["log", "logs"], "see journalctl -u autoradio-node, radioctl events, or radioctl audit"),
    (&["kick"], "see radioctl source kick"),
    (&["upload"], "see radioctl library add, or radioctl put-file"),
    (&["skip", "next"], "see radioctl queue MOUNT skip"),
    (&["clock", "clocks", "daypart", "dayparts"], "see radioctl playlist create --help"),
    (&["undo", "undelete"], "see radioctl bin restore"),
    (&["unban"], "see radioctl ban delete"),
    (&["snapshot"], "see radioctl backup"),
];

/// Like [`Args::try_parse_from`], but with examples in the help, and with hints for unknown commands.
pub(crate) fn parse(line: &[OsString]) -> Result<Args, clap::Error> {
    Args::try_parse_from(line).map_err(|error| match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            help::command().try_get_matches_from(line).err().unwrap_or(error)
        }
        ErrorKind::InvalidSubcommand => with_hint(error),
        ErrorKind::UnknownArgument => with_password_hint(error),
        _ => error,
    })
}

/// clap would suggest `--password-file`, which is for logging in.
fn with_password_hint(mut error: clap::Error) -> clap::Error {
    if error.get(ContextKind::InvalidArg).is_some_and(|option| option.to_string() == "--password") {
        let hint = "other users can see a command's arguments; give a new password with --password-from FILE, and \
            that of --user with --password-file FILE";
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::Usage);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![hint.into()]));
    }
    error
}

fn with_hint(mut error: clap::Error) -> clap::Error {
    let word = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string).unwrap_or_default();
    if let Some((_, hint)) = HINTS.iter().find(|(words, _)| words.contains(&word.as_str())) {
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![(*hint).into()]));
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_commands_get_hints() {
        for (typed, hint) in [
            ("join host1", "autoradio-node join"),
            ("library upload a.mp3", "radioctl library add"),
            ("create-mount /a --password x", "--password-from"),
            ("stauts", "'status'"),
            ("node frobnicate", "'frobnicate'"),
            ("node --help", "Example: radioctl node list"),
            ("help drain", "Example: radioctl drain"),
        ] {
            let line: Vec<_> = ["radioctl"].into_iter().chain(typed.split(' ')).map(OsString::from).collect();
            let error = parse(&line).unwrap_err().to_string();
            assert!(error.contains(hint), "{typed}: {error}");
        }
    }
}
